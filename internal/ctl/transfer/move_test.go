package transfer

import (
	"cmp"
	"context"
	"fmt"
	"net/http/httptrace"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/long"
)

// moves is a test on a real cluster.
type moves struct {
	*testing.T
	c      *client.Client
	rights *auth.Caller
}

// startCluster returns a client of a new cluster in memory.
func startCluster(t testing.TB) *client.Client {
	cluster, err := dev.Start(context.WithoutCancel(t.Context()), dev.Options{Memory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close() })
	for _, line := range cluster.Exports() {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		t.Setenv(name, strings.Trim(value, "'"))
	}
	return clientFromEnv(t)
}

func clientFromEnv(t testing.TB) *client.Client {
	c, err := client.FromEnv()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestMovesAndRemovals(t *testing.T) {
	long.Slow(t)
	startCluster(t)
	// The tests act before a request is sent. With a second node, that request could be the hedge of one under way.
	first, _, _ := strings.Cut(os.Getenv("DSV_ADDR"), ",")
	t.Setenv("DSV_ADDR", first)
	m := moves{T: t, c: clientFromEnv(t)}
	me, err := m.c.WhoAmI(t.Context())
	m.must(me, err)
	for name, test := range map[string]func(moves){
		"each state":         moves.eachState,
		"interruptions":      moves.interruptions,
		"writes meanwhile":   moves.writesMeanwhile,
		"false copies":       moves.falseCopies,
		"opposite moves":     moves.oppositeMoves,
		"writes after plans": moves.writesAfterPlans,
		"replaced secrets":   moves.replacedSecrets,

		"group of each state":  moves.groupOfEachState,
		"group's requests":     moves.groupSharesRequests,
		"group's disturbances": moves.groupDisturbances,
		"group after a write":  moves.groupWithAWriteAfterThePlan,
		"removals in batches":  moves.removalsInBatches,
		"listed histories":     moves.listedHistories,
		"large histories":      moves.largeHistories,
		"surveys":              moves.surveys,
	} {
		t.Run(name, func(t *testing.T) { test(moves{t, m.c, auth.CallerWith(me.Rules)}) })
	}
}

func (t moves) must(_ any, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err, dsv.AsError(err).Faults)
	}
}

var movesMade atomic.Int64

// secret returns a new secret with two versions, and a free name.
func (t moves) secret() (from, to dsv.Path) {
	n := movesMade.Add(1)
	from, _ = dsv.ParsePath(fmt.Sprint("old", n), "K")
	to, _ = dsv.ParsePath(fmt.Sprint("new", n), "K")
	t.must(nil, cmp.Or(t.put(from, "1", nil), t.put(from, "2", nil)))
	return from, to
}

// A purge that names no complete copy removes nothing.
func (t moves) falseCopies() {
	from, free := t.secret()
	notImported, _ := t.secret()
	other, imported := t.secret()
	t.must(nil, t.move(t.Context(), other, imported))
	seen, err := t.c.Metadata(t.Context(), from, nil)
	t.must(seen, err)
	purge := dsv.Op{Kind: dsv.OpPurge, Key: from.Key, IfUnchangedSince: seen.Position.String(), MovedTo: imported.String()}
	errs := []error{errOf(t.c.Purge(t.Context(), from, &client.WriteOptions{MovedTo: imported}))}
	for _, to := range []string{"", nth(imported, 0).String(), free.String()} {
		second := dsv.Op{Kind: dsv.OpPurge, Key: nth(from, 0).Key, IfUnchangedSince: purge.IfUnchangedSince, MovedTo: to}
		errs = append(errs, errOf(t.c.Batch(t.Context(), from.NS, []dsv.Op{purge, second}, nil)))
	}
	for _, to := range []dsv.Path{from, free, notImported} {
		errs = append(errs, errOf(t.c.Purge(t.Context(), from, &client.WriteOptions{IfUnchangedSince: &seen.Position, MovedTo: to})))
	}
	for i, err := range errs {
		if err == nil || dsv.AsError(err).Field != "moved_to" {
			t.Errorf("purge %d: %v", i, err)
		}
	}
	t.must(t.c.Get(t.Context(), from, nil))
}

func errOf(_ any, err error) error { return err }

func (t moves) put(p dsv.Path, value string, o *client.WriteOptions) error {
	return errOf(t.c.Put(t.Context(), p, dsv.SecretOf([]byte(value)), o))
}

func (t moves) move(ctx context.Context, from, to dsv.Path) error {
	m := Move{Client: t.c, Rights: t.rights, From: from, To: to, Note: func(string, ...any) {}}
	if err := m.Plan(ctx); err != nil {
		return err
	}
	return m.Run(ctx)
}

// describe returns all that callers can see of a secret but for its name and authors, or "" if it does not exist.
func (t moves) describe(p dsv.Path) string {
	ctx := t.Context()
	m, err := t.c.Metadata(ctx, p, nil)
	if dsv.CodeOf(err) == dsv.CodeNotFound {
		return ""
	}
	text := fmt.Sprintln(m.Labels, m.Limits, m.Due, m.Importing, dsv.CodeOf(errOf(t.c.Get(ctx, p, nil))))
	h, _ := t.c.History(ctx, p, nil)
	for _, v := range h.Versions {
		found, err := t.c.Get(ctx, p, &dsv.ReadOptions{Version: v.Version})
		text += fmt.Sprintln(v.Version, v.State, v.JSON, v.Expires, v.Due, string(found.Value.Reveal()), dsv.CodeOf(err))
		for _, iv := range v.Intervals {
			text += fmt.Sprintln(iv.From, iv.To)
		}
	}
	return text
}

// changes has one of each way to change a secret that has two versions.
func (t moves) changes() map[string]func(dsv.Path) error {
	ctx := t.Context()
	labels, _ := dsv.LabelsOf(map[string]string{"a": "b"})
	set := func(p dsv.Path, change dsv.MetadataChange) error { return errOf(t.c.SetMetadata(ctx, p, change, nil)) }
	remove := func(p dsv.Path) error { return errOf(t.c.Delete(ctx, p, nil)) }
	purge := func(p dsv.Path) error { return errOf(t.c.Purge(ctx, p, nil)) }
	expiring := func(p dsv.Path) error {
		past := dsv.ImportedVersion{Version: 2, Skipped: 1, Last: true, Intervals: []dsv.Interval{{From: dsv.TimeOf(5)}}}
		return cmp.Or(purge(p), errOf(t.c.Import(ctx, p, dsv.Op{Import: &past, Expires: dsv.TimeOf(9)}, nil)))
	}
	return map[string]func(dsv.Path) error{
		"put":               func(p dsv.Path) error { return t.put(p, "{}", &client.WriteOptions{JSON: true, TTL: time.Hour}) },
		"label":             func(p dsv.Path) error { return set(p, dsv.MetadataChange{Labels: labels}) },
		"due":               func(p dsv.Path) error { return set(p, dsv.MetadataChange{Due: new(dsv.TimeOf(7))}) },
		"delete":            remove,
		"undelete":          func(p dsv.Path) error { return cmp.Or(remove(p), errOf(t.c.Undelete(ctx, p, nil))) },
		"destroy":           func(p dsv.Path) error { return errOf(t.c.Destroy(ctx, p, []uint64{1}, nil)) },
		"destroy all":       func(p dsv.Path) error { return errOf(t.c.DestroyAll(ctx, p, nil)) },
		"recreate":          func(p dsv.Path) error { return cmp.Or(purge(p), t.put(p, "3", nil), t.put(p, "4", nil)) },
		"only labels":       func(p dsv.Path) error { return cmp.Or(purge(p), set(p, dsv.MetadataChange{Labels: labels})) },
		"expire":            expiring,
		"expire and delete": func(p dsv.Path) error { return cmp.Or(expiring(p), remove(p)) },
		"extend": func(p dsv.Path) error {
			return errOf(t.c.UndeleteVersions(ctx, p, []uint64{2}, &client.WriteOptions{TTL: time.Hour}))
		},
		"trim": func(p dsv.Path) error {
			return cmp.Or(set(p, dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(2))}}), t.put(p, "3", nil))
		},
	}
}

func (t moves) eachState() {
	for name, change := range t.changes() {
		from, to := t.secret()
		t.must(nil, change(from))
		want := t.describe(from)
		t.must(nil, t.move(t.Context(), from, to))
		t.must(nil, t.move(t.Context(), to, from))
		if got := t.describe(from); got != want || t.describe(to) != "" {
			t.Errorf("%s, there and back:\n%swant\n%s", name, got, want)
		}
	}
}

// beforeRequests returns a context that calls do with the number of each request, from 1 on.
func beforeRequests(ctx context.Context, do func(int64)) context.Context {
	var count atomic.Int64
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { do(count.Add(1)) }})
}

// requests returns how many a move takes. The last one is the purge.
func (t moves) requests() int64 {
	var last atomic.Int64
	from, to := t.secret()
	t.must(nil, t.move(beforeRequests(t.Context(), last.Store), from, to))
	if last.Load() < 10 {
		t.Fatalf("only %d requests were seen", last.Load())
	}
	return last.Load()
}

func (t moves) interruptions() {
	for step := t.requests(); step > 0; step-- {
		from, to := t.secret()
		want := t.describe(from)
		ctx, cancel := context.WithCancel(t.Context())
		_ = t.move(beforeRequests(ctx, func(n int64) {
			if n == step {
				cancel()
			}
		}), from, to)
		cancel()
		err := t.move(t.Context(), from, to)
		if dsv.KindOf(err) == dsv.KindConflict { // The interrupted request may take effect during the second run.
			err = t.move(t.Context(), from, to)
		}
		if got := t.describe(to); got != want || t.describe(from) != "" {
			t.Errorf("after request %d: %v:\n%swant\n%s", step, err, got, want)
		}
	}
}

func (t moves) writesMeanwhile() {
	last := t.requests()
	for name, change := range t.changes() {
		for step := long.Choose(last, 1); step <= last; step++ {
			from, to := t.secret()
			written := make(chan string, 1)
			err := t.move(beforeRequests(t.Context(), func(n int64) {
				if n != step {
					return
				}
				if err := change(from); err != nil {
					t.Error(name, err)
				}
				written <- t.describe(from)
			}), from, to)
			if len(written) == 0 { // A busy machine has repeated requests while they were counted.
				continue
			}
			holder := from
			if err == nil {
				holder = to
			}
			if got, want := t.describe(holder), <-written; got != want {
				t.Errorf("%s before request %d: %v:\n%swant\n%s", name, step, err, got, want)
			}
		}
	}
}

// A move back must not take the source of a move that is under way for its own copy.
func (t moves) oppositeMoves() {
	last := t.requests()
	b, a := t.secret()
	t.must(nil, t.move(t.Context(), b, a))
	want := t.describe(a)
	t.must(nil, t.move(beforeRequests(t.Context(), func(n int64) {
		if n == last && t.move(t.Context(), b, a) == nil {
			t.Error("both moves succeed")
		}
	}), a, b))
	if got := t.describe(b); got != want {
		t.Errorf("%swant\n%s", got, want)
	}
}

// While a command waits for its answer, one secret changes and another one is created.
func (t moves) writesAfterPlans() {
	type command interface {
		Plan(context.Context) error
		Run(context.Context) error
	}
	for i := range 3 {
		for _, key := range []string{"K", "LATE"} {
			from, to := t.secret()
			c := []command{
				&Move{Client: t.c, Rights: t.rights, From: dsv.Path{NS: from.NS}, To: dsv.Path{NS: to.NS}, Note: t.Logf},
				&Removal{Client: t.c, Rights: t.rights, Namespace: from.NS, Note: t.Logf},
				&Removal{Client: t.c, Rights: t.rights, Namespace: from.NS, Note: t.Logf, Purge: true},
			}[i]
			t.must(nil, c.Plan(t.Context()))
			late, _ := dsv.ParsePath(from.NS.String(), key)
			t.must(nil, t.put(late, "late", nil))
			want := t.describe(late)
			if err := c.Run(t.Context()); dsv.KindOf(err) != dsv.KindConflict || t.describe(late) != want {
				t.Errorf("%T with %s: %v", c, late, err)
			}
		}
	}
}
