package preflight

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/contexts"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fileWith(t *testing.T, c contexts.Context) contexts.File {
	env := map[string]string{"XDG_CONFIG_HOME": t.TempDir()}
	f := contexts.For(func(name string) string { return env[name] })
	must(t, f.Update(t.Context(), func(s *contexts.Set) error {
		f.Put(s, "prod", c)
		return nil
	}))
	return f
}

// The gateway admits the protection once, and then denies it.
func TestNoValueGoesToAKnownPrefix(t *testing.T) {
	var asked atomic.Bool
	var writes atomic.Int64
	gateway := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("DSV-Code", "ok")
		if r.Method != http.MethodGet {
			writes.Add(1)
		} else if !asked.Swap(true) {
			fmt.Fprint(w, `{"protected": ["pay"]}`)
			return
		}
		fmt.Fprint(w, "{}")
	}))
	defer gateway.Close()
	addr := contexts.Addrs{gateway.URL}
	file := fileWith(t, contexts.Context{Addr: addr})
	command := func() *client.Client {
		memory := &ProtectionCache{File: file, Addr: addr, QueriesGateway: true}
		roots := gateway.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
		c, err := client.New(client.Config{Endpoints: addr, RootCAs: roots, BeforeValue: memory.BeforeValue})
		must(t, err)
		t.Cleanup(c.Close)
		return c
	}
	ctx := t.Context()
	protected, _ := dsv.ParsePath("pay/eu", "K")
	open, _ := dsv.ParsePath("payroll", "K")
	op := dsv.Op{Kind: dsv.OpPut, Key: protected.Key, Value: dsv.SecretOf([]byte("v"))}
	refused := func(_ any, err error) {
		t.Helper()
		if !errors.Is(err, ErrNotSent) || writes.Swap(0) > 0 {
			t.Errorf("the value was sent: %v", err)
		}
	}
	refused(command().Put(ctx, protected, op.Value, nil))
	_, err := command().Put(ctx, open, op.Value, nil)
	if err != nil || writes.Swap(0) != 1 {
		t.Errorf("an ordinary value was not sent: %v", err)
	}
	refused(command().Create(ctx, protected, op.Value, &client.WriteOptions{Force: true}))
	refused(command().Import(ctx, protected, op, nil))
	refused(command().Batch(ctx, protected.NS, []dsv.Op{op}, nil))
	refused(command().Env(ctx, protected.NS, dsv.EnvRequest{Values: []dsv.Op{op}, DryRun: true}, nil))
	_, _, err = command().Raw(ctx, client.RawRequest{Method: http.MethodPost, Path: "/v1/ns/pay%2Feu/batch", Body: []byte("{}")})
	refused(nil, err)

	must(t, file.Update(ctx, func(s *contexts.Set) error {
		clear(s.Contexts)
		return nil
	}))
	if known, err := file.Protected(addr); err != nil || len(known) > 0 {
		t.Errorf("a deleted context still knows %v: %v", known, err)
	}
	must(t, os.WriteFile(file.LearnedPath(), []byte("protected: ["), 0o600))
	if _, err := command().Put(ctx, protected, op.Value, nil); err == nil || !strings.Contains(err.Error(), file.LearnedPath()) {
		t.Errorf("with a damaged file: %v", err)
	}
}

func TestAContextSavesOnlyItsOwnSuccessor(t *testing.T) {
	file := fileWith(t, contexts.Context{Addr: contexts.Addrs{"n1:8400"}, Fingerprint: "first"})
	for _, step := range []struct {
		has         string
		hears       client.Confirmation
		saved, says string
	}{
		{"first", client.Confirmation{Fingerprint: "upgraded"}, "first", ""},
		{"first", client.Confirmation{Fingerprint: "second", MembersChanged: true}, "second", "has saved"},
		{"second", client.Confirmation{Fingerprint: "third", MembersChanged: true}, "third", "has saved"},
		{"first", client.Confirmation{Fingerprint: "second", MembersChanged: true, Gone: []dsv.NodeID{"n5"}}, "third", "is old"},
	} {
		var said string
		note := func(format string, args ...any) { said += fmt.Sprintf(format, args...) }
		memory := &ProtectionCache{File: file, Note: note, Fingerprint: step.has, PinnedBy: "prod"}
		memory.Confirmed(step.hears)
		s, err := file.Load()
		must(t, err)
		saved := s.Contexts["prod"].Fingerprint
		if saved != step.saved || !strings.Contains(said, step.says) || (said == "") != (step.says == "") {
			t.Errorf("%+v: it has saved %s, and says %q", step, saved, said)
		}
		if given := file.GivenFingerprint("prod", saved); given != "first" {
			t.Errorf("%+v: fallback files would go by %s", step, given)
		}
	}
}
