package gatewayenv_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
	"github.com/dsvault/dsv/tests/kit/core"
)

// between lets something happen between the reads of a file and its write.
type between struct {
	*gateway.Secrets
	then func()
}

func (b between) Batch(ctx context.Context, s *gateway.Session, ns dsv.Namespace, ops []dsv.Op, m gateway.Meta) (dsv.BatchResult, error) {
	b.then()
	return b.Secrets.Batch(ctx, s, ns, ops, m)
}

// What a file reads and what it stores is one point in the order, also under an idempotency key.
func TestAFileIsOnePointInTheOrder(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		run := func(text string, times int, other func(try int)) (dsv.Env, error) {
			try := 0
			return gatewayenv.Process(ctx, between{n.Gateway.Secrets, func() {
				if try++; try <= times {
					other(try)
				}
			}}, n.Session(), request(dsv.EnvRequest{Text: []byte(text), Update: true}, text[:8]))
		}
		put(t, n, "USER", "v0")
		change := func(try int) { put(t, c.Nodes[1], "USER", fmt.Sprint("v", try)) }
		if e, err := run("A=enc(\"a\")\nU=secret(USER)\n", 2, change); err != nil || e.Rendered != "A=a\nU=v2\n" || e.References[0].Version != 1 {
			t.Errorf("a secret that it reads has changed twice: %+v, %v", e, err)
		}
		e, err := run("B=enc(\"b\")\nN=secret(NEW | default \"none\")\n", 1, func(int) { put(t, c.Nodes[1], "NEW", "there") })
		if err != nil || e.Rendered != "B=b\nN=there\n" {
			t.Errorf("a secret that was missing has come: %+v, %v", e, err)
		}
		_, err = run("C=enc(\"c\")\nA=enc(\"a2\")\nN=secret(NEW)\n", 1, func(int) {
			c.Must(remove(c.Nodes[1], "NEW"))
		})
		kind(t, "a secret that it reads is deleted", err, dsv.KindNotFound)
		_, err = run("C=enc(\"d\")\nU=secret(USER)\n", 100, func(try int) { change(try + 2) })
		kind(t, "a secret that it reads changes all the time", err, dsv.KindPrecondition)
		for range 2 { // the answer was lost
			_, err = run("R=enc(\"first\")", 0, nil)
			c.Must(err)
		}
		if _, err := run("A=enc(\"a\")\nU=secret(USER)\n", 0, nil); err != nil {
			t.Errorf("a request whose third try has taken effect comes again: %v", err)
		}
		put(t, n, "R", "rotated")
		_, err = run("R=enc(\"first\")", 0, nil)
		kind(t, "a request that has taken effect comes again after a rotation", err, dsv.KindUnprocessable)
		for _, want := range []dsv.Code{"", "", dsv.CodeIdempotencyReuse} {
			if want != "" {
				put(t, n, "R", "rotated again")
			}
			if _, err = run("R=enc(\"rotated\")", 0, nil); dsv.CodeOf(err) != want {
				t.Errorf("a request that found its value comes again: %v, want %q", err, want)
			}
		}
		_, err = get(n, "C")
		kind(t, "of the files that failed", err, dsv.KindNotFound)
		f, err := get(n, "A")
		if err != nil || string(f.Value.Reveal()) != "a" || f.Version != 1 {
			t.Errorf("a file that failed has changed A: %q (version %d), %v", f.Value.Reveal(), f.Version, err)
		}
	})
}

// A file tells a caller nothing that single requests would not.
func TestAFileNeedsTheRightsOfItsLines(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "THERE", "guess")
		writer, _ := c.Grant("writer", auth.Create, "app")
		c.Eventually(time.Minute, func() error { _, err := n.Gateway.Auth.Authenticate(ctx, writer); return err })
		states := func(text string) (list []string) {
			e, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.As(writer), request(dsv.EnvRequest{Text: []byte(text), DryRun: true, Answer: dsv.AnswerValues}, ""))
			c.Must(err)
			for _, r := range e.References {
				list = append(list, fmt.Sprint(r.State, r.Version, r.Value.Len()))
			}
			return list
		}
		for _, text := range []string{"A=secret(%s)", "A=secret(%s | default 'x')", `%s=enc("guess")`, "%[1]s=enc(\"x\")\nA=secret(%[1]s)\nB=secret(%[1]s@1)"} {
			if there, none := states(fmt.Sprintf(text, "THERE")), states(fmt.Sprintf(text, "NONE")); !slices.Equal(there, none) {
				t.Errorf("%s: %v if it exists, else %v", text, there, none)
			}
		}
		_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.As(writer), plain(`THERE=enc("guess")`))
		kind(t, "a create of what exists", err, dsv.KindConflict)
		for range 2 { // the second time it is deleted, and the try is a late one
			_, err = gatewayenv.Process(ctx, n.Gateway.Secrets, n.As(writer), request(dsv.EnvRequest{Text: []byte(`THERE=enc("old")`)}, "k"))
			kind(t, "under a key that was refused", err, dsv.KindConflict)
			_ = remove(n, "THERE")
		}
		put(t, n, "BIG", strings.Repeat("x", dsv.MaxValue))
		_, err = gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), plain(strings.Repeat("A=secret(BIG)\n", 2000)))
		kind(t, "two gigabytes", err, dsv.KindTooLarge)
		slow := "U=http://h/?" + strings.Repeat(`a=secret(X|default 'a b'|urlencode)&`, 300) + "\n" + strings.Repeat("B=${U}&b=1\n", 2000)
		_, err = gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), plain(slow))
		kind(t, "minutes of work", err, dsv.KindTooLarge)
	})
}
