package coordinator_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/core"
)

// between lets something happen between the reads of a file and its write.
type between struct {
	*coordinator.Coordinator
	then func()
}

func (b between) Batch(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, ops []dsv.Op, m coordinator.Meta) (dsv.BatchResult, error) {
	b.then()
	return b.Coordinator.Batch(ctx, s, ns, ops, m)
}

// What a file reads and what it stores is one point in the order, also under an idempotency key.
func TestAFileIsOnePointInTheOrder(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		run := func(text string, times int, other func(try int)) (dsv.Env, error) {
			try := 0
			return envfile.Process(ctx, between{n.Coord, func() {
				if try++; try <= times {
					other(try)
				}
			}}, n.Session(), path("K").NS, dsv.EnvRequest{Text: []byte(text), Update: true}, coordinator.Meta{IdempotencyKey: text[:8]})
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
			_, err := send(c.Nodes[1], dsv.OpDelete, c.Nodes[1].Session(), request{Path: path("NEW")})
			c.Must(err)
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
		_, err = get(n, dsv.ReadOptions{}, path("C"))
		kind(t, "of the files that failed", err, dsv.KindNotFound)
		f, err := get(n, dsv.ReadOptions{}, path("A"))
		value(t, "of the files that failed", f, err, "a", 1)
	})
}

// A file tells a caller nothing that single requests would not.
func TestAFileNeedsTheRightsOfItsLines(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "THERE", "guess")
		writer, _ := c.Grant("writer", auth.Create, "app")
		c.Eventually(time.Minute, func() error { _, err := n.Coord.Authenticate(ctx, writer); return err })
		states := func(text string) (list []string) {
			e, err := envfile.Process(ctx, n.Coord, n.As(writer), path("K").NS, dsv.EnvRequest{Text: []byte(text), DryRun: true, Answer: dsv.AnswerValues}, coordinator.Meta{})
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
		_, err := envfile.Process(ctx, n.Coord, n.As(writer), path("K").NS, dsv.EnvRequest{Text: []byte(`THERE=enc("guess")`)}, coordinator.Meta{})
		kind(t, "a create of what exists", err, dsv.KindConflict)
		for range 2 { // the second time it is deleted, and the try is a late one
			_, err = envfile.Process(ctx, n.Coord, n.As(writer), path("K").NS, dsv.EnvRequest{Text: []byte(`THERE=enc("old")`)}, coordinator.Meta{IdempotencyKey: "k"})
			kind(t, "under a key that was refused", err, dsv.KindConflict)
			_, _ = send(n, dsv.OpDelete, n.Session(), request{Path: path("THERE")})
		}
		put(t, n, "BIG", strings.Repeat("x", dsv.MaxValue))
		_, err = envfile.Process(ctx, n.Coord, n.Session(), path("K").NS, dsv.EnvRequest{Text: []byte(strings.Repeat("A=secret(BIG)\n", 2000))}, coordinator.Meta{})
		kind(t, "two gigabytes", err, dsv.KindTooLarge)
		slow := "U=http://h/?" + strings.Repeat(`a=secret(X|default 'a b'|urlencode)&`, 300) + "\n" + strings.Repeat("B=${U}&b=1\n", 2000)
		_, err = envfile.Process(ctx, n.Coord, n.Session(), path("K").NS, dsv.EnvRequest{Text: []byte(slow)}, coordinator.Meta{})
		kind(t, "minutes of work", err, dsv.KindTooLarge)
	})
}

// A watcher misses no change, whichever node it asks next, also one that has restarted.
func TestChanges(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		var from *dsv.Position
		next := func(n *core.Node, want string) {
			t.Helper()
			got, err := n.Coord.Changes(ctx, n.Session(), path("K").NS, "", from)
			if from = &got.Position; err != nil || fmt.Sprint(got.Changes) != want {
				t.Fatalf("%v, %v; want %s", got.Changes, err, want)
			}
		}
		n := c.Nodes[0]
		put(t, n, "OLD", "1")
		next(n, "[]")
		_, err := n.Put(core.Path("app/below", "K"), "1")
		c.Must(err)
		next(n, "[]")
		put(t, n, "A", "1")
		put(t, n, "B", "1")
		put(t, n, "A", "2")
		_, err = send(n, dsv.OpDelete, n.Session(), request{Path: path("OLD")})
		c.Must(err)
		c.Nodes[1].Stop()
		c.Nodes[1].Start()
		c.Nodes[1].Ready()
		next(c.Nodes[1], "[{ B 1 false false} { A 2 false false} { OLD 1 true false}]")
		next(c.Nodes[2], "[]")

		c.CutLog(2)
		time.Sleep(time.Minute)
		put(t, n, "C", "1")
		_, err = c.Nodes[2].Coord.Changes(ctx, c.Nodes[2].Session(), path("K").NS, "", from)
		kind(t, "a node that cannot read the log", err, dsv.KindUnavailable)
		c.HealLog(2)
		next(n, "[{ C 1 false false}]")
	})
}

// Pages of namespaces have each one once, and only those that the caller may list.
func TestNamespaces(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for _, ns := range []string{"a", "a-b", "a/b", "a/b/c", "a/gone", "ab", "b/x", "b/y"} {
			for _, key := range []string{"K", "L"} {
				_, err := n.Put(core.Path(ns, key), "v")
				c.Must(err)
				if ns == "a/gone" {
					_, err = send(n, dsv.OpDelete, n.Session(), request{Path: core.Path(ns, key)})
					c.Must(err)
				}
			}
		}
		some, _ := c.Grant("some", auth.List, "a/b", "a/b/c", "b/y")
		c.Eventually(time.Minute, func() error { _, err := c.Nodes[1].Coord.Authenticate(ctx, some); return err })
		for _, x := range []struct {
			token dsv.Secret
			dsv.ListOptions
			want string
		}{
			{c.Token, dsv.ListOptions{}, "a a-b a/b a/b/c ab b/x b/y"},
			{c.Token, dsv.ListOptions{Prefix: "a", Deleted: true}, "a a/b a/b/c a/gone"},
			{some, dsv.ListOptions{}, "a/b a/b/c b/y"},
			{some, dsv.ListOptions{Prefix: "b"}, "b/y"},
		} {
			var got []string
			for x.Limit = 2; ; {
				page, err := c.Nodes[1].Coord.Namespaces(ctx, c.Nodes[1].As(x.token), x.ListOptions)
				c.Must(err)
				if got, x.After = append(got, page.Namespaces...), page.Next; page.Next == "" {
					break
				}
			}
			if strings.Join(got, " ") != x.want {
				t.Errorf("below %q: %v, want %s", x.Prefix, got, x.want)
			}
		}
	})
}

// An administrator who is dismissed can neither make his successor nor hide his tokens.
func TestAnAdministratorCanBeDismissed(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		issue := func(r auth.Request) string {
			s, err := auth.Issue(auth.NewToken(), r)
			c.Must(err)
			c.Admin.Sign(c.Config().ID(), s)
			n.Applied(commitlog.Control, c.Append(commitlog.Control, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}}))
			return s.Id
		}
		if n.Rep.Tokens().Has(issue(auth.Request{Name: "successor", Verbs: auth.Admin.Names(), Prefixes: []string{""}})) {
			t.Error("an administrator has made another one")
		}
		for range 250 {
			issue(auth.Request{Name: "long", Verbs: slices.Repeat([]string{"read"}, 100), Prefixes: []string{""}})
		}
		first, next, err := n.Coord.ListTokens(ctx, n.Session(), "")
		c.Must(err)
		rest, last, err := n.Coord.ListTokens(ctx, n.Session(), next)
		if err != nil || len(first) != 200 || len(rest) != 52 || last != "" || slices.ContainsFunc(first, func(t dsv.Token) bool { return len(t.Verbs) > 20 }) {
			t.Errorf("%d and %d tokens, then %q: %v", len(first), len(rest), last, err)
		}
		if text, _ := dsv.TimeOf(1 << 58).MarshalJSON(); new(dsv.Time).UnmarshalJSON(text) != nil {
			t.Errorf("no client reads the end %s", text)
		}
	})
}

// A caller who waits for a place in the log is judged again when it has come.
func TestRevokedWhileItWaits(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		token, id := c.Grant("lister", auth.List, "app")
		c.Eventually(time.Minute, func() error { _, err := n.Coord.Authenticate(ctx, token); return err })
		s, at := n.As(token), put(t, n, "A", "1").Position
		at.Offset++
		got := make(chan error)
		go func() {
			_, err := n.Coord.List(ctx, s, path("K").NS, dsv.ListOptions{Limit: 9, MinPosition: &at})
			got <- err
		}()
		c.RevokeToken(id)
		time.Sleep(time.Second)
		put(t, n, "LATER", "1")
		kind(t, "the list", <-got, dsv.KindUnauthenticated)
	})
}

func TestATokenEndsWhileItWaits(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, token := c.Nodes[0], auth.NewToken()
		at := put(t, n, "A", "1").Position
		made, err := auth.Issue(token, auth.Request{Name: "lister", Prefixes: []string{"app"}, Verbs: []string{"list"}, Life: 2 * time.Second})
		c.Must(err)
		c.Append(commitlog.Control, c.Signed(made))
		c.Eventually(time.Second, func() error { _, err := n.Coord.Authenticate(ctx, token.Text()); return err })
		s, got := n.As(token.Text()), make(chan error)
		at.Offset++
		go func() {
			_, err := n.Coord.List(ctx, s, path("K").NS, dsv.ListOptions{Limit: 9, MinPosition: &at})
			got <- err
		}()
		time.Sleep(3 * time.Second)
		put(t, n, "LATER", "1")
		kind(t, "the list", <-got, dsv.KindUnauthenticated)
	})
}

// overtaken lets something happen just after a file has first found its idempotency key unused.
type overtaken struct {
	*coordinator.Coordinator
	by func()
}

func (o overtaken) Answered(s *coordinator.Session, ns dsv.Namespace, key string) (meta.TxState, error) {
	defer o.by()
	return o.Coordinator.Answered(s, ns, key)
}

// A file that is sent twice is not answered with the write of its twin, and with what it has read before that.
func TestAFileThatItsTwinOvertakesReadsAgain(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		a, b, y := c.Nodes[0], c.Nodes[1], core.Path("app", "Y")
		_, err := a.Put(y, "y1")
		c.Must(err)
		q, m := dsv.EnvRequest{Text: []byte("X=enc(\"x\")\nY=secret(Y)\n")}, coordinator.Meta{IdempotencyKey: "k"}
		e, err := envfile.Process(ctx, overtaken{b.Coord, sync.OnceFunc(func() {
			_, err := a.Put(y, "y2")
			c.Must(err)
			_, err = envfile.Process(ctx, a.Coord, a.Session(), y.NS, q, m)
			c.Must(err)
			time.Sleep(10 * time.Millisecond)
		})}, b.Session(), y.NS, q, m)
		if err != nil || !strings.Contains(string(e.Rendered), "Y=y2") {
			t.Errorf("%q, %v", e.Rendered, err)
		}
	})
}
