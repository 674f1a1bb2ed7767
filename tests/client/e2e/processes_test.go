package e2e_test

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/programs"
)

func TestOneClientUntilItsFingerprintIsTooOld(t *testing.T) {
	long.Only(t)
	ctx := t.Context()
	site := must(cluster.Start(ctx, cluster.Options{Dir: t.TempDir(), Bin: must(programs.Dir())}))
	defer site.Close()
	fingerprint := must(site.Protect(ctx, "first"))
	token := must(site.Issue(ctx, must(site.Client()), auth.TokenRequest{Name: "e2e", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names(), EndToEnd: true}))
	connect := func(fingerprint string) *client.Client {
		return pinned(t, client.Config{Endpoints: site.Endpoints(), Token: token.EndToEndText(), Fingerprint: fingerprint}, e2e.Transport{})
	}
	c, p := connect(fingerprint), in(fresh("first"), "K")
	works := func(when string, err error) {
		t.Helper()
		wantError(t, err, "")
		began, value := time.Now(), text(rand.Text())
		_, err = c.Put(ctx, p, value, nil)
		got, readErr := c.Get(ctx, p, nil)
		if err = errors.Join(err, readErr); err != nil || !got.Value.Equal(value) {
			t.Fatalf("%s: %+v, %v", when, got, err)
		}
		t.Logf("%s: a write and a read take %v", when, time.Since(began))
	}
	works("at first", nil)
	for i := range site.Nodes() {
		works("with a paused member", site.Node(i).Pause())
		wantError(t, site.Node(i).Resume(), "")
	}
	works("with a dead member", site.Node(0).Kill())
	works("with a restarted member and a paused one", errors.Join(site.Node(0).Start(), site.WaitAll(ctx), site.Node(1).Pause()))
	wantError(t, site.Node(1).Resume(), "")

	_, err := site.Protect(ctx, "second")
	p = in(fresh("second"), "K")
	works("under a new prefix", err)

	replace := func(old, next dsv.NodeID) error {
		address, start, err := site.PlanNodeWithStart(next)
		wantError(t, err, "")
		running := make(chan error, 1)
		go func() { running <- start(ctx) }()
		command := site.Ctl(ctx, "member", "replace", string(old), address, "--yes", "--dir", site.Layout().Dir, "--with", site.Layout().OperatorKey(1))
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return errors.Join(<-running, site.RemoveNode(old))
	}
	works("with one new member", replace("n1", "n6"))
	works("with two new members", replace("n2", "n7"))
	wantError(t, replace("n3", "n8"), "")
	for _, old := range []*client.Client{c, connect(fingerprint)} {
		_, err = old.Get(ctx, p, nil)
		wantError(t, err, client.CodeFingerprint, "too old", "n1, n2, n3", "dsvctl protect")
	}
	c = connect(must(site.Fingerprint()))
	works("with a new fingerprint", nil)
}
