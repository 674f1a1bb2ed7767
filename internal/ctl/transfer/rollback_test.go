package transfer

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/long"
)

// environment is a namespace of a real cluster.
type environment struct {
	testing.TB
	c  *client.Client
	ns dsv.Namespace
}

// bothModes starts a cluster, and returns a client for the namespaces below plain, and one for those below e2e.
func bothModes(t testing.TB, o dev.Options) map[string]*client.Client {
	o.Protect = []string{"e2e"}
	cluster, err := dev.Start(context.WithoutCancel(t.Context()), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close() })
	for _, line := range cluster.Exports() {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		t.Setenv(name, strings.Trim(value, "'"))
	}
	plain := clientFromEnv(t)
	t.Setenv("DSV_FINGERPRINT", cluster.Fingerprint())
	t.Setenv("DSV_TOKEN_FILE", "")
	t.Setenv("DSV_TOKEN", string(cluster.EndToEndToken().Reveal()))
	endToEnd, err := e2e.FromEnv()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(endToEnd.Close)
	return map[string]*client.Client{"plain": plain, "e2e": endToEnd}
}

func TestRollbacks(t *testing.T) {
	long.Slow(t)
	clients := bothModes(t, dev.Options{Memory: true})
	run := func(mode, name string, test func(environment)) {
		t.Run(mode+"/"+name, func(t *testing.T) { test(environment{t, clients[mode], namespaceOf(mode + "/" + name)}) })
	}
	for i, mode := range []string{"plain", "e2e"} {
		run(mode, "meanwhile", environment.changesMeanwhile)
		for seed := range long.Choose(1, 25) {
			run(mode, fmt.Sprint("model", seed), func(e environment) { e.againstModel(rand.New(rand.NewPCG(uint64(seed), uint64(i)))) })
		}
	}
	run("plain", "untouched", environment.changesThatEndNoInterval)
	run("plain", "large", environment.severalTransactions)
}

func (e environment) must(err error) {
	e.Helper()
	if err != nil {
		e.Fatal(err, dsv.AsError(err).Faults)
	}
}

func opOn(kind dsv.OpKind, name, value string) dsv.Op {
	key, _ := dsv.ParseKey(name)
	op := dsv.Op{Kind: kind, Key: key}
	if op.HasValue() {
		op.Value = dsv.SecretOf([]byte(value))
		op.Force = true
	}
	return op
}

func (e environment) write(ops ...dsv.Op) {
	e.Helper()
	for batch := range slices.Chunk(ops, dsv.MaxBatchOps) {
		e.must(errOf(e.c.Batch(e.Context(), e.ns, batch, nil)))
	}
}

// fill gives so many keys a new version.
func (e environment) fill(keys int, value string) {
	ops := make([]dsv.Op, keys)
	for i := range ops {
		ops[i] = opOn(dsv.OpPut, fmt.Sprintf("K%05d", i), value)
	}
	e.write(ops...)
}

// mark returns an instant between the writes so far and later ones. The log's clock counts milliseconds.
func mark() time.Time {
	time.Sleep(2 * time.Millisecond)
	defer time.Sleep(2 * time.Millisecond)
	return time.Now()
}

func (e environment) plan(at time.Time, except ...string) *Rollback {
	e.Helper()
	r := &Rollback{Undo: Undo{Client: e.c, Note: func(string, ...any) {}}, Namespace: e.ns, At: at, Except: except}
	e.must(r.Plan(e.Context()))
	return r
}

func (e environment) expect(want map[string]string) {
	e.Helper()
	names, err := e.c.List(e.Context(), e.ns, nil)
	e.must(err)
	got := map[string]string{}
	if gets := lists.Map(names.Names, func(n dsv.Name) dsv.Op { return opOn(dsv.OpGet, n.Key, "") }); len(gets) > 0 {
		result, err := e.c.Batch(e.Context(), e.ns, gets, nil)
		e.must(err)
		for _, f := range result.Found {
			got[f.Key] = string(f.Value.Reveal())
		}
	}
	if !maps.Equal(got, want) {
		e.Fatalf("the values are %v, want %v", got, want)
	}
}

func (e environment) changesMeanwhile() {
	e.write(opOn(dsv.OpPut, "A", "old"), opOn(dsv.OpPut, "B", "old"), opOn(dsv.OpPut, "C", "old"))
	at := mark()
	e.write(opOn(dsv.OpPut, "A", "new"), opOn(dsv.OpPut, "B", "new"))
	for _, meanwhile := range [][]dsv.Op{
		{opOn(dsv.OpPut, "C", "new")},                                // It has no step.
		{opOn(dsv.OpDelete, "B", ""), opOn(dsv.OpUndelete, "B", "")}, // Only the log can notice these.
	} {
		r := e.plan(at)
		for _, op := range meanwhile {
			e.write(op)
		}
		if err := r.Run(e.Context()); dsv.CodeOf(err) != dsv.CodeVersionMismatch {
			e.Errorf("after %v: %v", meanwhile[0].Kind, err)
		}
		e.expect(map[string]string{"A": "new", "B": "new", "C": "new"})
	}
}

// In the long form, the plan has two pages.
func (e environment) severalTransactions() {
	keys := long.Choose(dsv.MaxBatchOps, dsv.MaxList) + 1
	e.fill(keys, "old")
	at := mark()
	e.fill(keys, "new")
	r := e.plan(at)
	e.write(opOn(dsv.OpDelete, r.Steps[keys-1].Key, ""))
	if err := r.Undo.Run(e.Context()); dsv.CodeOf(err) != dsv.CodeVersionMismatch {
		e.Fatalf("the last transaction: %v", err)
	}
	rest := e.plan(at)
	if len(rest.Steps) != keys%dsv.MaxBatchOps {
		e.Fatalf("the repetition has %d steps", len(rest.Steps))
	}
	e.must(rest.Run(e.Context()))
}

func TestBatchesKeepToOneNamespaceAndItsBytes(t *testing.T) {
	got := inBatches(strings.Fields("a a a a a b"), func(ns string) (dsv.Namespace, int) { return namespaceOf(ns), dsv.MaxValue })
	if fmt.Sprint(got) != "[[a a a a] [a] [b]]" {
		t.Error(got)
	}
}

// plainModel knows no intervals. Its past is copies of live.
type plainModel struct {
	versions map[string][]*plainValue
	live     map[string]*plainValue
}

type plainValue struct {
	text string
	lost bool
}

func (m plainModel) put(key, text string) {
	m.live[key] = &plainValue{text: text}
	m.versions[key] = append(m.versions[key], m.live[key])
}

// change makes a random change that is possible, and returns its operation.
func (m plainModel) change(r *rand.Rand, key string) dsv.Op {
	versions := m.versions[key]
	switch n := r.IntN(16); {
	case len(versions) == 0:
	case n == 0:
		for _, v := range versions {
			v.lost = true
		}
		delete(m.versions, key)
		delete(m.live, key)
		return opOn(dsv.OpPurge, key, "")
	case n == 1:
		i := r.IntN(len(versions))
		versions[i].lost = true
		if m.live[key] == versions[i] {
			delete(m.live, key)
		}
		op := opOn(dsv.OpDestroy, key, "")
		op.Versions = []uint64{uint64(i + 1)}
		return op
	case n < 8 && m.live[key] != nil:
		delete(m.live, key)
		return opOn(dsv.OpDelete, key, "")
	case n < 8 && !versions[len(versions)-1].lost:
		m.live[key] = versions[len(versions)-1]
		return opOn(dsv.OpUndelete, key, "")
	}
	m.put(key, strings.Repeat("x", r.IntN(4)))
	return opOn(dsv.OpPut, key, m.live[key].text)
}

// rollback returns the keys whose old values are lost, which it leaves alone.
func (m plainModel) rollback(then map[string]*plainValue) (lost []string) {
	maps.DeleteFunc(m.live, func(key string, _ *plainValue) bool { return then[key] == nil })
	for _, key := range slices.Sorted(maps.Keys(then)) {
		switch old := then[key]; {
		case old.lost:
			lost = append(lost, key)
		case old == m.versions[key][len(m.versions[key])-1]:
			m.live[key] = old
		case m.live[key] == nil || m.live[key].text != old.text:
			m.put(key, old.text)
		}
	}
	return lost
}

func (m plainModel) texts() map[string]string {
	texts := map[string]string{}
	for key, v := range m.live {
		texts[key] = v.text
	}
	return texts
}

// againstModel mixes random changes with rollbacks, which also go back over earlier rollbacks.
func (e environment) againstModel(r *rand.Rand) {
	m := plainModel{map[string][]*plainValue{}, map[string]*plainValue{}}
	var times []time.Time
	var states []map[string]*plainValue
	for round := range 36 {
		times = append(times, mark())
		states = append(states, maps.Clone(m.live))
		if round%3 != 2 {
			e.write(lists.Map(r.Perm(8)[:4], func(i int) dsv.Op { return m.change(r, fmt.Sprint("K", i)) })...)
			continue
		}
		i := r.IntN(len(times))
		before := m.texts()
		lost := m.rollback(states[i])
		whole := e.plan(times[i])
		blocked := lists.FilterMap(whole.Steps, func(s Step) (string, bool) { return s.Key, s.Action == dsv.StepBlocked })
		if err := whole.Run(e.Context()); !slices.Equal(blocked, lost) || (err != nil) != (len(lost) > 0) {
			e.Fatalf("round %d to %d: %v are blocked, want %v: %v", round, i, blocked, lost, err)
		}
		if len(lost) > 0 {
			e.expect(before)
			e.must(e.plan(times[i], lost...).Run(e.Context()))
		}
		e.expect(m.texts())
		if again := e.plan(times[i], lost...); len(again.Steps) > 0 {
			e.Fatalf("round %d to %d: a repetition has the steps %+v", round, i, again.Steps)
		}
		e.checkHistorySince(times[i])
	}
}

// checkHistorySince compares the whole history with a part, for which the nodes pass over old versions.
func (e environment) checkHistorySince(since time.Time) {
	changes := func(o dsv.HistoryOptions) (all []string) {
		o.Limit = dsv.MaxList
		h, err := e.c.NamespaceHistory(e.Context(), e.ns, &o)
		e.must(err)
		for _, entry := range h.Entries {
			all = append(all, lists.Map(entry.Changes, func(c dsv.KeyChange) string { return fmt.Sprint(c) })...)
		}
		return all
	}
	whole := changes(dsv.HistoryOptions{})
	parts := append(changes(dsv.HistoryOptions{Before: since}), changes(dsv.HistoryOptions{Since: since})...)
	slices.Sort(whole)
	slices.Sort(parts)
	if len(whole) == 0 || !slices.Equal(whole, parts) {
		e.Fatalf("the history has %v, and its parts have %v", whole, parts)
	}
}

// changesThatEndNoInterval makes secrets look untouched by their own dates, beside ones that are.
func (e environment) changesThatEndNoInterval() {
	e.write(opOn(dsv.OpPut, "DESTROYED", "1"))
	e.write(opOn(dsv.OpPut, "A", "1"), opOn(dsv.OpPut, "DESTROYED", "2"), opOn(dsv.OpPut, "Z", "1"))
	at := mark()
	destroy := opOn(dsv.OpDestroy, "DESTROYED", "")
	destroy.Versions = []uint64{1}
	e.write(destroy)
	backdated := opOn(dsv.OpImport, "IMPORTED", "1")
	backdated.Value = dsv.SecretOf([]byte("1"))
	backdated.Import = &dsv.ImportedVersion{Version: 1, Last: true, Intervals: []dsv.Interval{{From: dsv.Time{Time: at.Add(-time.Hour)}}}}
	e.write(backdated)
	e.checkHistorySince(at)
	if steps := e.plan(at).Steps; len(steps) != 1 || steps[0].Reason != dsv.ObstacleImported {
		e.Fatalf("the steps are %+v", steps)
	}
}
