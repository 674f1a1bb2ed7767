package transfer

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/kit/long"
)

// namespace returns a new namespace with secrets that have one version each, and a free one.
func (t moves) namespace(secrets int) (from, to dsv.Path) {
	n := movesMade.Add(1)
	from.NS = namespaceOf(fmt.Sprint("old", n))
	to.NS = namespaceOf(fmt.Sprint("new", n))
	t.fill(from, secrets)
	return from, to
}

func (t moves) fill(in dsv.Path, secrets int) {
	var ops []dsv.Op
	for i := range secrets {
		ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: nth(in, i).Key, Value: dsv.SecretOf(fmt.Append(nil, i))})
	}
	for batch := range slices.Chunk(ops, dsv.MaxBatchOps) {
		t.must(t.c.Batch(t.Context(), in.NS, batch, nil))
	}
}

func nth(in dsv.Path, i int) dsv.Path {
	p, _ := dsv.ParsePath(in.NS.String(), fmt.Sprintf("K%04d", i))
	return p
}

func (t moves) describeAll(in dsv.Path, secrets int) (all []string) {
	for i := range secrets {
		all = append(all, t.describe(nth(in, i)))
	}
	return all
}

// All states move together, and more secrets have labels than one batch takes.
func (t moves) groupOfEachState() {
	changes := t.changes()
	names := append(slices.Sorted(maps.Keys(changes)), slices.Repeat([]string{"label"}, dsv.MaxLabeledOps)...)
	from, to := t.namespace(len(names))
	for i, name := range names {
		t.must(nil, t.put(nth(from, i), "2", nil))
		t.must(nil, changes[name](nth(from, i)))
	}
	want := t.describeAll(from, len(names))
	m := Move{Client: t.c, Rights: t.rights, From: from, To: to, Note: t.Logf}
	t.must(nil, m.Plan(t.Context()))
	t.must(nil, m.Run(t.Context()))
	for i, got := range t.describeAll(to, len(names)) {
		if got != want[i] || t.describe(nth(from, i)) != "" {
			t.Errorf("%s:\n%swant\n%s", names[i], got, want[i])
		}
		if names[i] != "only labels" && m.Secrets[i].comparedAt == nil {
			t.Errorf("%s was copied alone", names[i])
		}
	}
}

// groupRequests returns how many requests the move of a namespace takes.
func (t moves) groupRequests(secrets int) int64 {
	var count atomic.Int64
	from, to := t.namespace(secrets)
	t.must(nil, t.move(beforeRequests(t.Context(), func(int64) { count.Add(1) }), from, to))
	return count.Load()
}

// More secrets take no more requests, as long as they fit a batch.
func (t moves) groupSharesRequests() {
	if few, many := t.groupRequests(10), t.groupRequests(dsv.MaxMoveOps); many > few {
		t.Errorf("10 secrets took %d requests, and a batch of them %d", few, many)
	}
}

// A list gives what the requests for single secrets do, also for keys that lie apart, and a missing one gets its error.
func (t moves) listedHistories() {
	changes := t.changes()
	in, _ := t.namespace(40 * len(changes))
	paths := []dsv.Path{nth(in, 9999)}
	for i, name := range slices.Sorted(maps.Keys(changes)) {
		paths = append(paths, nth(in, 40*i), nth(in, 40*i+1))
		t.must(nil, t.put(nth(in, 40*i), "2", nil))
		t.must(nil, changes[name](nth(in, 40*i)))
	}
	var requests atomic.Int64
	counted := beforeRequests(t.Context(), func(int64) { requests.Add(1) })
	listed := migrate.ListHistories(counted, t.c, paths...)
	if requests.Load() > int64(len(changes)) {
		t.Errorf("%d lists for %d pairs of keys", requests.Load(), len(changes))
	}
	for _, p := range paths {
		requests.Store(0)
		history, historyErr := listed.Versions(counted, p)
		metadata, metadataErr := listed.Metadata(counted, p)
		wantHistory, wantErr := t.c.History(t.Context(), p, nil)
		wantMetadata, wantMetadataErr := t.c.Metadata(t.Context(), p, nil)
		wantHistory.Position, wantMetadata.Position = history.Position, metadata.Position
		sameErrors := dsv.CodeOf(historyErr) == dsv.CodeOf(wantErr) && dsv.CodeOf(metadataErr) == dsv.CodeOf(wantMetadataErr)
		if !reflect.DeepEqual(history, wantHistory) || metadata != wantMetadata || !sameErrors || wantErr == nil && requests.Load() > 0 {
			t.Errorf("%s after %d requests: %+v, %+v, %v, %v", p, requests.Load(), history, metadata, historyErr, metadataErr)
		}
	}
}

// A page ends once its histories are large, and the next one goes on from there.
func (t moves) largeHistories() {
	const secrets = 20
	_, in := t.namespace(0)
	version := dsv.ImportedVersion{Version: 1, Last: true}
	for i := range int64(meta.MaxIntervals) {
		version.Intervals = append(version.Intervals, dsv.Interval{From: dsv.TimeOf(2*i + 1), To: dsv.TimeOf(2*i + 2)})
	}
	for i := range secrets {
		t.must(t.c.ImportHistory(t.Context(), nth(in, i), []dsv.Op{{Value: dsv.SecretOf([]byte("v")), Import: &version}}))
	}
	o := dsv.ListOptions{History: true, Deleted: true, Limit: dsv.MaxList}
	first, err := t.c.List(t.Context(), in.NS, &o)
	t.must(nil, err)
	o.After = first.Next
	second, err := t.c.List(t.Context(), in.NS, &o)
	t.must(nil, err)
	all := slices.Concat(first.Names, second.Names)
	if first.Next == "" || len(all) != secrets || slices.ContainsFunc(all, func(n dsv.Name) bool { return n.History == nil }) {
		t.Errorf("the pages have %d and %d names", len(first.Names), len(second.Names))
	}
}

// Whatever happens before one of the last requests, no secret is lost, and an interrupted move can be repeated.
func (t moves) groupDisturbances() {
	last := t.groupRequests(2)
	for step := long.Choose(last-16, 1); step <= last; step++ {
		during := func(from, to dsv.Path, do func(cancel func())) error {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			return t.move(beforeRequests(ctx, func(n int64) {
				if n == step {
					do(cancel)
				}
			}), from, to)
		}

		from, to := t.namespace(2)
		want := t.describeAll(from, 2)
		_ = during(from, to, func(cancel func()) { cancel() })
		for range 3 { // Interrupted requests may take effect during the next run.
			if t.move(t.Context(), from, to) == nil {
				break
			}
		}
		if got := t.describeAll(to, 2); !slices.Equal(got, want) || t.describe(nth(from, 0))+t.describe(nth(from, 1)) != "" {
			t.Errorf("interrupted at request %d: %q, want %q", step, got, want)
		}

		from, to = t.namespace(2)
		var written atomic.Bool
		err := during(from, to, func(func()) { written.Store(t.put(nth(from, 1), "late", nil) == nil) })
		isLate := func(p dsv.Path) bool {
			found, _ := t.c.Get(t.Context(), p, nil)
			return string(found.Value.Reveal()) == "late"
		}
		if written.Load() && !isLate(nth(from, 1)) && (err != nil || !isLate(nth(to, 1))) {
			t.Errorf("a write before request %d is lost: %v", step, err)
		}
	}
}

// A secret that changes after the plan gets no outdated copy, and nothing is purged.
func (t moves) groupWithAWriteAfterThePlan() {
	from, to := t.namespace(3)
	m := Move{Client: t.c, Rights: t.rights, From: from, To: to, Note: t.Logf}
	t.must(nil, m.Plan(t.Context()))
	t.must(nil, t.put(nth(from, 1), "late", nil))
	err := m.Run(t.Context())
	if dsv.KindOf(err) != dsv.KindConflict || t.describe(nth(to, 1)) != "" || slices.Contains(t.describeAll(from, 3), "") {
		t.Errorf("%v: %q", err, t.describeAll(to, 3))
	}
}

// Removals go in batches, and a changed secret holds up no other of its batch.
func (t moves) removalsInBatches() {
	const secrets = dsv.MaxBatchOps + 4
	for _, purge := range []bool{false, true} {
		from, _ := t.namespace(secrets)
		r := Removal{Client: t.c, Rights: t.rights, Namespace: from.NS, Purge: purge, Note: t.Logf}
		t.must(nil, r.Plan(t.Context()))
		t.must(nil, t.put(nth(from, secrets-2), "late", nil))
		var requests atomic.Int64
		err := r.Run(beforeRequests(t.Context(), func(int64) { requests.Add(1) }))
		left, listErr := leftBehind(t.Context(), r.tree(), purge)
		if dsv.KindOf(err) != dsv.KindConflict || listErr != nil || len(left) != 1 || requests.Load() > 30 {
			t.Errorf("purge=%t: %v, %v: %d are left after %d requests", purge, err, listErr, len(left), requests.Load())
		}
	}
}

// A survey has the names of a list, also where a page ends within a namespace.
func (t moves) surveys() {
	from, _ := t.namespace(3)
	for below, secrets := range map[string]int{"a": dsv.MaxList, "b": 1} {
		t.fill(dsv.Path{NS: namespaceOf(from.NS.String() + "/" + below)}, secrets)
	}
	tree := migrate.Cluster{Client: t.c, Namespace: from.NS.String(), Below: true}
	want, err := tree.List(t.Context(), dsv.ListOptions{})
	t.must(nil, err)
	got, err := tree.Survey(t.Context(), dsv.ListOptions{})
	t.must(nil, err)
	if !slices.EqualFunc(got, want, func(a, b migrate.Listed) bool { return a.Name == b.Name && a.Path == b.Path }) {
		t.Fatalf("the survey has %d names, and the list %d", len(got), len(want))
	}
}
