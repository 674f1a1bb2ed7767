package e2e_test

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// varying matches what differs between two runs: times, ids and the names of tokens.
var varying = regexp.MustCompile(`20\d\d-[\d-]+T[\d:.]+Z|"(operation|cursor|author_name)":"[^"]+"|"authors":\{[^}]*\}|token:\w+|"Position":\{[^}]*\}`)

// transcript has the answer to each call, after the line of the call.
type transcript struct {
	ns    dsv.Namespace
	lines []string
}

func (tr *transcript) note(answer any, err error) {
	line := string(must(json.Marshal(answer)))
	switch a := answer.(type) {
	case dsv.Found:
		line += fmt.Sprintf(" %x", sha256.Sum256(a.Value.Reveal()))
	case dsv.BatchResult:
		for _, f := range a.Found {
			line += fmt.Sprintf(" %x", sha256.Sum256(f.Value.Reveal()))
		}
	}
	if e := dsv.AsError(err); e != nil {
		line = fmt.Sprintln(e.Kind, e.Code, e.Op, e.Path, e.Field, e.Index, e.Detail)
	}
	_, _, number, _ := runtime.Caller(1)
	line = varying.ReplaceAllString(strings.ReplaceAll(line, tr.ns.String(), "NS"), "*")
	tr.lines = append(tr.lines, fmt.Sprint("line ", number, ": ", line))
}

func TestAnswersAreThoseOfAGateway(t *testing.T) {
	scripts := map[string]func(context.Context, *client.Client, *transcript){
		"versions": versions, "batches": batches, "repeats": repeats, "metadata": metadata, "move": move, "watches": watches,
		"conditions": conditions, "locks": locks, "moves in a batch": movesInABatch,
	}
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) {
			want, got := &transcript{ns: fresh("open")}, &transcript{ns: fresh("safe")}
			script(t.Context(), ordinary(t), want)
			script(t.Context(), endToEnd(t), got)
			for i, line := range want.lines {
				if got.lines[i] != line {
					t.Errorf("\n got %s\nwant %s", got.lines[i], line)
				}
			}
		})
	}
}

func versions(ctx context.Context, c *client.Client, tr *transcript) {
	p := in(tr.ns, "K")
	tr.note(c.Get(ctx, p, nil))
	tr.note(c.Update(ctx, p, text("none"), nil))
	first := must(c.Create(ctx, p, text("one"), nil))
	tr.note(first, nil)
	tr.note(c.Operation(ctx, must(dsv.ParseTxID(first.Operation))))
	tr.note(c.Create(ctx, p, text("one"), nil))
	tr.note(c.Put(ctx, p, dsv.Secret{}, nil))
	tr.note(c.Get(ctx, p, nil))
	tr.note(c.Put(ctx, p, text("x"), &client.WriteOptions{IfVersion: new(uint64(1))}))
	tr.note(c.Put(ctx, p, text("x"), &client.WriteOptions{JSON: true}))
	tr.note(c.Put(ctx, p, text("x"), &client.WriteOptions{Expires: time.Unix(5, 0)}))
	tr.note(c.Put(ctx, p, text(strings.Repeat("v", dsv.MaxValue+1)), nil))
	tr.note(c.Put(ctx, p, text(strings.Repeat("v", dsv.MaxValue)), &client.WriteOptions{TTL: time.Hour}))
	tr.note(c.Get(ctx, p, &dsv.ReadOptions{Consistency: dsv.Index}))
	tr.note(c.Head(ctx, p, nil))
	tr.note(c.Get(ctx, p, &dsv.ReadOptions{At: first.ValidFrom.Time}))
	tr.note(c.Get(ctx, p, &dsv.ReadOptions{At: first.ValidFrom.Time, Version: 1}))
	tr.note(c.Head(ctx, p, &dsv.ReadOptions{At: time.Now().Add(time.Minute)}))
	tr.note(c.Get(ctx, p, &dsv.ReadOptions{Version: 1, MinPosition: &first.Position}))
	tr.note(must(c.Delete(ctx, p, nil)).Version, nil)
	tr.note(c.List(ctx, tr.ns, &dsv.ListOptions{Deleted: true}))
	tr.note(c.Undelete(ctx, p, nil))
	tr.note(c.DeleteVersions(ctx, p, []uint64{2, 1}, nil))
	tr.note(c.Get(ctx, p, &dsv.ReadOptions{Version: 1}))
	tr.note(c.UndeleteVersions(ctx, p, []uint64{1}, nil))
	tr.note(must(c.Destroy(ctx, p, []uint64{1}, nil)).Version, nil)
	tr.note(c.Get(ctx, p, &dsv.ReadOptions{Version: 1}))
	tr.note(must(c.DestroyAll(ctx, p, nil)).Version, nil)
	tr.note(c.History(ctx, p, nil))
	tr.note(c.Purge(ctx, p, nil))
	tr.note(c.History(ctx, p, nil))
}

func batches(ctx context.Context, c *client.Client, tr *transcript) {
	var creates, gets []dsv.Op
	for i := range dsv.MaxBatchOps {
		key := in(tr.ns, fmt.Sprint("K", i)).Key
		creates = append(creates, dsv.Op{Kind: dsv.OpCreate, Key: key, Value: text(key.String())})
		gets = append(gets, dsv.Op{Kind: dsv.OpGet, Key: key})
	}
	tr.note(must(c.Batch(ctx, tr.ns, creates[:2], nil)), nil)
	tr.note(c.Batch(ctx, tr.ns, gets, nil))
	tr.note(c.Batch(ctx, tr.ns, []dsv.Op{creates[2], creates[1]}, nil))
	tr.note(c.Batch(ctx, tr.ns, []dsv.Op{creates[2], gets[1]}, nil))
	tr.note(c.Batch(ctx, tr.ns, []dsv.Op{{Kind: dsv.OpDelete, Key: gets[0].Key, Version: 1}}, nil))
	tr.note(c.Batch(ctx, tr.ns, nil, nil))
	tr.note(c.Batch(ctx, tr.ns, creates[2:], nil))
	tr.note(must(c.Batch(ctx, tr.ns, gets, nil)), nil)
	tr.note(c.List(ctx, tr.ns, &dsv.ListOptions{Prefix: "K1", Limit: 3}))
	tr.note(c.List(ctx, tr.ns, &dsv.ListOptions{Limit: -1}))
	tr.note(c.Namespaces(ctx, &dsv.ListOptions{Prefix: tr.ns.String()}))
	tr.note(c.Mount(ctx, tr.ns))
	tr.note(c.Mounts(ctx, tr.ns.String()))
	tr.note(c.SettingScope(ctx))
}

func repeats(ctx context.Context, c *client.Client, tr *transcript) {
	p := in(tr.ns, "K")
	under := func(key string) *client.WriteOptions { return &client.WriteOptions{IdempotencyKey: key} }
	tr.note(c.Update(ctx, p, text("one"), under("refused")))
	tr.note(must(c.Create(ctx, p, text("one"), under("first"))), nil)
	tr.note(c.Update(ctx, p, text("one"), under("refused")))
	tr.note(c.Put(ctx, p, text("two"), nil))
	tr.note(c.Create(ctx, p, text("one"), under("first")))
	tr.note(c.Create(ctx, p, text("two"), under("first")))
	tr.note(c.Delete(ctx, p, under("first")))
	tr.note(c.Put(ctx, p, text("two"), &client.WriteOptions{Force: true}))
}

func metadata(ctx context.Context, c *client.Client, tr *transcript) {
	p := in(tr.ns, "K")
	labels := must(dsv.LabelsOf(map[string]string{"team": "a, <b>"}))
	tr.note(c.SetLimits(ctx, tr.ns, dsv.LimitsChange{MaxVersions: new(int64(1)), TTLSeconds: new(int64(600))}, nil))
	tr.note(c.Limits(ctx, tr.ns, nil))
	tr.note(c.SetMetadata(ctx, p, dsv.MetadataChange{Labels: labels, LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(2))}}, nil))
	for range 3 {
		tr.note(c.Put(ctx, p, text("{}"), &client.WriteOptions{JSON: true, Due: time.Now()}))
	}
	tr.note(c.Get(ctx, p, nil))
	m := must(c.Metadata(ctx, p, nil))
	tr.note([]any{m, m.Level}, nil)
	tr.note(c.List(ctx, tr.ns, &dsv.ListOptions{Labels: labels}))
}

func move(ctx context.Context, c *client.Client, tr *transcript) {
	from, to := in(tr.ns, "FROM"), in(tr.ns, "TO")
	must(c.Create(ctx, from, text("one"), nil))
	h := must(c.History(ctx, from, nil))
	moved := &client.WriteOptions{MovedTo: to, IfUnchangedSince: &h.Position}
	tr.note(c.Purge(ctx, from, moved))
	tr.note(c.ImportHistory(ctx, to, []dsv.Op{{Value: text("one"), Import: &dsv.ImportedVersion{Version: 2, Intervals: h.Versions[0].Intervals}}}))
	tr.note(must(c.Purge(ctx, from, moved)), nil)
	tr.note(c.Get(ctx, to, nil))
	tr.note(c.Get(ctx, from, nil))
	tr.note(c.Delete(ctx, from, nil))
	_, err := c.Head(ctx, from, nil)
	tr.note([]any{dsv.AsError(err).Gone, dsv.AsError(err).MovedTo}, nil)
	tr.note(c.Create(ctx, from, text("another"), nil))
}

func movesInABatch(ctx context.Context, c *client.Client, tr *transcript) {
	target := must(dsv.ParseNamespace(tr.ns.String() + "/new"))
	var purges []dsv.Op
	for _, key := range []string{"A", "B"} {
		must(c.Create(ctx, in(tr.ns, key), text(key), nil))
		h := must(c.History(ctx, in(tr.ns, key), nil))
		purges = append(purges, dsv.Op{Kind: dsv.OpPurge, Key: in(tr.ns, key).Key, IfUnchangedSince: h.Position.String(), MovedTo: in(target, key).String()})
		tr.note(c.Batch(ctx, tr.ns, purges, nil))
		must(c.ImportHistory(ctx, in(target, key), []dsv.Op{{Value: text(key), Import: &dsv.ImportedVersion{Version: 1, Intervals: h.Versions[0].Intervals}}}))
	}
	tr.note(must(c.List(ctx, target, &dsv.ListOptions{History: true})), nil)
	tr.note(must(c.Batch(ctx, tr.ns, purges, nil)), nil)
	_, err := c.Head(ctx, in(tr.ns, "B"), nil)
	tr.note([]any{dsv.AsError(err).Gone, dsv.AsError(err).MovedTo}, nil)
}

func conditions(ctx context.Context, c *client.Client, tr *transcript) {
	p := in(tr.ns, "K")
	seen := &client.WriteOptions{IfUnchangedSince: new(must(c.Create(ctx, p, text("one"), nil)).Position)}
	tr.note(must(c.SetMetadata(ctx, p, dsv.MetadataChange{}, seen)), nil)
	tr.note(c.SetMetadata(ctx, p, dsv.MetadataChange{}, seen))
	tr.note(c.Put(ctx, p, text("one"), seen))
	tr.note(c.DestroyAll(ctx, p, seen))
}

func locks(ctx context.Context, c *client.Client, tr *transcript) {
	p := in(tr.ns, "K")
	tr.note(c.SetLimits(ctx, tr.ns, dsv.LimitsChange{MaxVersions: new(int64(1)), NoDestroy: new(true)}, nil))
	must(c.Put(ctx, p, text("one"), nil))
	must(c.Put(ctx, p, text("two"), nil))
	tr.note(c.Purge(ctx, p, nil))
	tr.note(must(c.Get(ctx, p, &dsv.ReadOptions{Version: 1})), nil)
	tr.note(c.SetLimits(ctx, tr.ns, dsv.LimitsChange{NoDestroy: new(false)}, nil))
	tr.note(must(c.Purge(ctx, p, nil)), nil)
}

func watches(ctx context.Context, c *client.Client, tr *transcript) {
	changes := must(c.Watch(ctx, tr.ns, "K", nil))
	tree := must(c.WatchTree(ctx, tr.ns.String(), ""))
	must(c.Create(ctx, in(tr.ns, "K"), text("one"), nil))
	for len(changes.Changes) == 0 {
		changes = must(c.Watch(ctx, tr.ns, "K", &changes))
	}
	for len(tree.Changes) == 0 {
		tree = must(c.WatchTree(ctx, tr.ns.String(), tree.Cursor))
	}
	tr.note([]any{changes, tree}, nil)
	tr.note(c.WatchTree(ctx, tr.ns.String(), "nonsense"))
}

func TestAnUnchangedValueMakesNoVersion(t *testing.T) {
	c, p := endToEnd(t), in(fresh("safe"), "K")
	last := must(c.Put(t.Context(), p, text("same"), nil))
	for _, key := range []func() string{func() string { return "" }, rand.Text} {
		for try := 0; ; try++ { // A comparison that takes too long counts as a difference.
			w := must(c.Put(t.Context(), p, text("same"), &client.WriteOptions{IdempotencyKey: key()}))
			if w.Unchanged && w.Version == last.Version {
				break
			}
			if last = w; try == 5 {
				t.Fatalf("got %+v", w)
			}
		}
	}
}
