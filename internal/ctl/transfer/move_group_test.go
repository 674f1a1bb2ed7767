package transfer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/migrate"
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

// Each secret takes two requests for its history, two for that of its copy, and its purge.
func (t moves) groupSharesRequests() {
	if requests := t.groupRequests(50); requests > 7*50 {
		t.Errorf("50 secrets took %d requests", requests)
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
