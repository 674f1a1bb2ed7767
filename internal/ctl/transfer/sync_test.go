package transfer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/tests/kit/long"
)

// syncs copies between the namespaces of one cluster. The drill grow has two.
type syncs struct{ moves }

func TestSyncs(t *testing.T) {
	long.Slow(t)
	c := startCluster(t)
	for name, test := range map[string]func(syncs){
		"each change":      syncs.eachChange,
		"new ones":         syncs.newOnesShareRequests,
		"both sides":       syncs.bothSides,
		"deleted versions": syncs.deletedVersions,
		"prune":            syncs.prune,
		"purged copies":    syncs.purgedCopies,
		"each step":        syncs.eachStep,
		"late writers":     syncs.lateWriters,
		"restored source":  syncs.restoredSource,
		"forgotten writer": syncs.forgottenWriter,
		"except":           syncs.except,
		"settings":         syncs.settings,
		"trimmed source":   syncs.trimmedSource,
		"renamed source":   syncs.renamedSource,
		"own limits":       syncs.ownLimits,
		"locked copies":    syncs.lockedCopies,
		"exposed versions": syncs.exposedVersions,
		"destroyed values": syncs.destroyedValues,
		"destroys by hand": syncs.destroysByHand,
		"rotation records": syncs.rotationRecords,
		"late deletes":     syncs.lateDeletes,
	} {
		t.Run(name, func(t *testing.T) { test(syncs{moves{T: t, c: c}}) })
	}
}

func (t syncs) between(from, to dsv.Path, s Sync) *Sync {
	s.Source, s.Target, s.From, s.To = t.c, t.c, from.NS.String(), to.NS.String()
	s.Note = func(string, ...any) {}
	return &s
}

// follows requires that a run makes both sides the same, and that nothing is left for the next.
func (t syncs) follows(what any, from, to dsv.Path, s Sync) {
	t.Helper()
	if err := t.between(from, to, s).Run(t.Context()); err != nil {
		t.Fatal(what, err, dsv.AsError(err).Faults)
	}
	if got, want := t.describe(to), t.describe(from); got != want {
		t.Errorf("%v: the copy is\n%swant\n%s", what, got, want)
	}
	next := t.between(from, to, Sync{})
	t.must(nil, next.open(t.Context()))
	if work, _ := next.plan(); len(work) > 0 {
		t.Errorf("%v: the next run would look at it again", what)
	}
}

func (t syncs) refuses(text string, from, to dsv.Path, s Sync) {
	t.Helper()
	before := t.describe(to)
	err := t.between(from, to, s).Run(t.Context())
	if err == nil || !strings.Contains(fmt.Sprint(err, dsv.AsError(err).Faults), text) || t.describe(to) != before {
		t.Errorf("got %v, want %q and no change of\n%s", err, text, before)
	}
}

func (t syncs) copied() (from, to dsv.Path) {
	from, to = t.secret()
	t.must(nil, t.between(from, to, Sync{}).Run(t.Context()))
	return from, to
}

func (t syncs) eachChange() {
	for name, change := range t.changes() {
		from, to := t.copied()
		t.must(nil, change(from))
		removes := slices.Contains([]string{"delete", "destroy", "destroy all", "recreate", "only labels", "expire", "extend", "expire and delete"}, name)
		if removes {
			t.refuses("--prune", from, to, Sync{})
		}
		t.follows(name, from, to, Sync{Prune: removes || name == "trim"})
		if name == "expire" || name == "delete" {
			t.must(t.c.Undelete(t.Context(), from, &client.WriteOptions{TTL: time.Hour}))
		}
		t.must(nil, t.put(from, "later", nil))
		t.follows(name+", then put", from, to, Sync{Verify: true, Prune: name == "trim"})
	}
}

func (t syncs) bothSides() {
	for _, change := range t.changes() {
		from, to := t.copied()
		t.must(nil, cmp.Or(change(to), t.put(from, "3", nil)))
		t.refuses("both sides", from, to, Sync{Prune: true})
	}
	from, to := t.copied()
	other, _ := t.secret()
	t.refuses("both sides", other, to, Sync{Prune: true})
	t.refuses("both sides", to, from, Sync{Prune: true})
	t.refuses("same cluster", from, from, Sync{})
}

func (t syncs) deletedVersions() {
	from, to := t.copied()
	t.must(t.c.DeleteVersions(t.Context(), from, []uint64{1, 2}, nil))
	t.refuses("is deleted at the source", from, to, Sync{})
	t.follows("deleted", from, to, Sync{Prune: true})
	_, late := t.secret()
	t.refuses("--drop-deleted-versions", from, late, Sync{})
	t.must(nil, t.between(from, late, Sync{DropDeleted: true}).Run(t.Context()))
	t.must(t.c.UndeleteVersions(t.Context(), from, []uint64{1, 2}, nil))
	t.follows("undeleted", from, to, Sync{})
	t.refuses("lacks the value of version 1", from, late, Sync{})
	t.follows("replaced", from, late, Sync{Prune: true})
}

func (t syncs) prune() {
	from, to := t.copied()
	own, _ := dsv.ParsePath(to.NS.String(), "OWN")
	t.must(nil, t.put(own, "mine", nil))
	t.must(t.c.Purge(t.Context(), from, nil))
	t.must(nil, t.between(from, to, Sync{Prune: true, DryRun: true}).Run(t.Context()))
	t.refuses("gone at the source", from, to, Sync{})
	t.follows("purged", from, to, Sync{Prune: true})
	t.must(t.c.Get(t.Context(), own, nil))
	t.must(nil, t.put(from, "again", nil))
	t.follows("created after a prune", from, to, Sync{})
}

// purgedCopies removes the only secret of its namespace, which ordinary lists then leave out too.
func (t syncs) purgedCopies() {
	ctx := t.Context()
	me, err := t.c.WhoAmI(ctx)
	t.must(me, err)
	t.rights = auth.CallerWith(me.Rules)
	from, to := t.copied()
	_, elsewhere := t.secret()
	for name, remove := range map[string]func() error{
		"purged": func() error { return errOf(t.c.Purge(ctx, to, nil)) },
		"moved":  func() error { return t.move(ctx, to, elsewhere) },
	} {
		running := t.between(from, to, Sync{})
		t.must(nil, running.open(ctx))
		p, _ := running.pairOf("K")
		t.must(nil, remove())
		if fault, err := running.syncSecret(ctx, p); fault == nil || t.describe(to) != "" {
			t.Errorf("a copy that was %s during a run is back: %v", name, err)
		}
		t.refuses("--revive "+to.String(), from, to, Sync{Prune: true, Revive: []string{"OTHER"}})
		t.must(nil, t.between(from, to, Sync{Except: []string{to.String()}}).Run(ctx))
		t.follows(name, from, to, Sync{Revive: []string{to.String()}})
	}
}

// eachStep interrupts a first and a later run after each of their writes, and lets the source go on.
// New secrets in each state come together, and one that is written here meanwhile holds up no other.
func (t syncs) newOnesShareRequests() {
	changes := t.changes()
	from, to := t.namespace(dsv.MaxSyncOps + len(changes))
	for i, name := range slices.Sorted(maps.Keys(changes)) {
		t.must(nil, t.put(nth(from, i), "2", nil))
		t.must(nil, changes[name](nth(from, i)))
	}
	const taken = dsv.MaxSyncOps + 1
	s := t.between(from, to, Sync{Confirm: func(Arrivals) error { return t.put(nth(to, taken), "own", nil) }})
	var requests atomic.Int64
	err := s.Run(beforeRequests(t.Context(), func(int64) { requests.Add(1) }))
	if err == nil || len(dsv.AsError(err).Faults) != 1 || len(s.Changes) != dsv.MaxSyncOps+len(changes)-1 || requests.Load() > 3*dsv.MaxSyncOps {
		t.Errorf("%d changes after %d requests: %v", len(s.Changes), requests.Load(), err)
	}
	for i := range dsv.MaxSyncOps + len(changes) {
		if got, want := t.describe(nth(to, i)), t.describe(nth(from, i)); (got == want) != (i != taken) {
			t.Errorf("%s is\n%sand its source\n%s", nth(to, i), got, want)
		}
	}
}

func (t syncs) eachStep() {
	ctx := t.Context()
	for _, begin := range []func() (from, to dsv.Path){t.secret, t.copied} {
		for done, all := 1, 2; done < all; done++ {
			from, to := begin()
			for _, name := range []string{"undelete", "put", "label", "trim"} {
				t.must(nil, t.changes()[name](from))
			}
			s := t.between(from, to, Sync{})
			t.must(nil, s.open(ctx))
			p, _ := s.pairOf("K")
			source, _ := s.source.History(ctx, "K")
			copied, _ := s.target.History(ctx, "K")
			ops := migrate.Steps(source, copied, p.mark)
			all = len(ops)
			t.must(nil, s.apply(ctx, p, copied, ops[:done]))
			if _, err := t.c.Get(ctx, to, nil); (err == nil) != (copied.Origin != nil) {
				t.Errorf("after %d steps, a read gives %v: a copy is live from the end of its first run on", done, err)
			}
			t.must(nil, t.put(from, "later", nil))
			t.follows(done, from, to, Sync{Prune: true})
		}
	}
}

// lateWriters deletes the copy before each request of a run.
func (t syncs) lateWriters() {
	for at, reached := int64(1), true; reached; at += long.Choose[int64](3, 1) {
		from, to := t.copied()
		t.must(nil, t.put(from, "3", nil))
		var requests atomic.Int64
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GetConn: func(string) {
			if requests.Add(1) == at {
				if _, err := t.c.Delete(t.Context(), to, nil); err != nil {
					t.Error(err)
				}
			}
		}})
		err := t.between(from, to, Sync{Prune: true}).Run(ctx)
		reached = requests.Load() >= at
		if reached && errOf(t.c.Get(t.Context(), to, nil)) == nil {
			t.Errorf("a delete before request %d is undone, and the run ends with %v", at, err)
		}
	}
}

// restoredSource holds a copy against an earlier state of its source, which is what a restore brings back.
func (t syncs) restoredSource() {
	history := func(p dsv.Path) migrate.History {
		h, err := migrate.Cluster{Client: t.c, Namespace: p.NS.String()}.History(t.Context(), "K")
		t.must(h, err)
		return h
	}
	for _, name := range []string{"put", "delete", "undelete", "destroy"} {
		from, to := t.secret()
		backup := history(from)
		t.must(nil, t.changes()[name](from))
		t.follows(name, from, to, Sync{})
		if migrate.Divergence(backup, history(to)) == "" {
			t.Errorf("the loss of a %s goes unnoticed", name)
		}
	}
}

func (t syncs) forgottenWriter() {
	from, to := t.copied()
	s := t.between(from, to, Sync{})
	t.must(nil, s.open(t.Context()))
	t.must(nil, t.changes()["destroy"](from))
	if faults, err := s.changedMeanwhile(t.Context()); err != nil || len(faults) != 1 {
		t.Errorf("got %v and %v after a destroy during the run", faults, err)
	}
}

func (t syncs) except() {
	from, to := t.secret()
	deep, _ := ResolveName(from.NS.String(), "shop/a/b:K")
	t.must(nil, t.put(deep, "1", nil))
	s := t.between(from, to, Sync{Except: []string{"shop/"}})
	if err := s.Run(t.Context()); err != nil || len(s.Changes) != 1 {
		t.Errorf("got %v and %v, want only %s", s.Changes, err, to)
	}
	for _, pattern := range []string{"sho/", "/", "shop/a/*", to.NS.String() + "*"} {
		t.refuses("matches nothing", from, to, Sync{Except: []string{pattern}})
	}
	t.must(nil, t.put(from, "later", nil))
	for pattern, want := range map[string]int{to.NS.String() + "/": 0, "K*": 0, "shop/a/b:*": 1, to.String(): 1} {
		s := t.between(from, to, Sync{Except: []string{pattern}, DryRun: true})
		if err := s.Run(t.Context()); err != nil || len(s.Changes) != want {
			t.Errorf("except %s: got %v and %v, want %d changes", pattern, s.Changes, err, want)
		}
	}
}

func (t syncs) settings() {
	ctx := t.Context()
	from, to := t.secret()
	t.must(t.c.CreateMount(ctx, from.NS, dsv.MountChange{Version: 1, Adopt: true}))
	for _, n := range []int64{1, 2} {
		t.must(t.c.UpdateMount(ctx, from.NS, dsv.MountChange{Version: n}))
		t.must(t.c.SetLimits(ctx, from.NS, dsv.LimitsChange{MaxVersions: &n}, nil))
		t.must(nil, t.put(from, fmt.Sprint("round ", n), nil))
		t.follows(n, from, to, Sync{Prune: true})
		mount, _ := t.c.Mount(ctx, to.NS)
		limits, _ := t.c.Limits(ctx, to.NS, nil)
		if mount.Version != n || limits.Limits.MaxVersions != n {
			t.Errorf("round %d: got %+v and %+v", n, mount, limits)
		}
	}
	own, _ := dsv.ParsePath(to.NS.String(), "OWN")
	t.must(nil, t.put(own, "mine", nil))
	t.must(t.c.SetLimits(ctx, from.NS, dsv.LimitsChange{MaxVersions: new(int64(1))}, nil))
	t.refuses("written here", from, to, Sync{})
}

// BenchmarkLastSync times a run between two clusters over 100,000 secrets in 100 namespaces, of which 100 have changed.
func BenchmarkLastSync(b *testing.B) {
	const namespaces, batches = 100, 20
	ctx := b.Context()
	source, target := startCluster(b), startCluster(b)
	must := func(err error) {
		if err != nil {
			b.Fatal(err, dsv.AsError(err).Faults)
		}
	}
	scope, err := source.SettingScope(ctx)
	must(err)
	began := time.Now()
	must(forEach(ctx, func(string, ...any) {}, "", namespaces*batches, func(ctx context.Context, i int) error {
		return fillBoth(ctx, source, target, scope.Cluster, fmt.Sprint("team", i%namespaces), i/namespaces)
	}))
	b.Logf("filled in %v", time.Since(began))
	for b.Loop() {
		b.StopTimer()
		for i := range namespaces {
			p, _ := dsv.ParsePath(fmt.Sprint("team", i), "K0_0")
			must(errOf(source.Put(ctx, p, dsv.SecretOf([]byte(time.Now().String())), nil)))
		}
		b.StartTimer()
		s := Sync{Source: source, Target: target, Note: b.Logf}
		must(s.Run(ctx))
		if len(s.Changes) != namespaces {
			b.Fatalf("%d changes", len(s.Changes))
		}
	}
}

// fillBoth creates 50 secrets, and the copies that a first run would make, with one batch each.
func fillBoth(ctx context.Context, source, target *client.Client, cluster, namespace string, batch int) error {
	ns, _ := dsv.ParseNamespace(namespace)
	ops := make([]dsv.Op, 50)
	for i := range ops {
		key, _ := dsv.ParseKey(fmt.Sprintf("K%d_%d", batch, i))
		ops[i] = dsv.Op{Kind: dsv.OpCreate, Key: key, Value: dsv.SecretOf([]byte("a value"))}
	}
	done, err := source.Batch(ctx, ns, ops, nil)
	if err != nil {
		return err
	}
	history, err := migrate.Cluster{Client: source, Namespace: namespace}.History(ctx, ops[0].Key.String()) // It is that of all.
	if err != nil {
		return err
	}
	for i, op := range ops {
		listed := migrate.Listed{Path: dsv.Path{NS: ns, Key: op.Key}, Name: dsv.Name{Version: 1, Changed: done.Position.Offset}}
		ops[i] = migrate.Steps(history, migrate.History{}, migrate.MarkOf(cluster, listed))[0]
		ops[i].Key, ops[i].Value = op.Key, op.Value
	}
	return errOf(target.Batch(ctx, ns, ops, nil))
}
