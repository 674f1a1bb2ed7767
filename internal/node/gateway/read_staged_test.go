package gateway_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

// threeVersions gives the secret K the values v1 to v3.
func threeVersions(t *testing.T, c *core.Cluster) {
	for _, v := range []string{"v1", "v2", "v3"} {
		put(t, c.Nodes[0], "K", v)
	}
	c.WaitSettled(time.Minute)
}

func cutAllFromLog(c *core.Cluster) {
	for i := range c.Nodes {
		c.CutLog(i)
	}
	time.Sleep(2 * time.Second)
}

func keeping(versions uint32) *metapb.OpOptions {
	return &metapb.OpOptions{Metadata: &metapb.MetadataChange{MaxVersions: &versions, MayDestroy: true}}
}

// blocked returns the text of an error, which must be that of a read that needs the log.
func blocked(t *testing.T, err error) string {
	t.Helper()
	if dsv.KindOf(err) != dsv.KindUnavailable || dsv.CodeOf(err) != dsv.CodeLogUnavailable {
		t.Fatalf("got %v, want log_unavailable", err)
	}
	return dsv.AsError(err).Detail
}

// Each version that is served beside the staged writes must be the same once they have committed.
func TestNumberedVersionsBesideStagedWrites(t *testing.T) {
	plain := update("K", "new")
	limiting := plain
	limiting.Options = keeping(1)
	for name, test := range map[string]struct {
		own, inherited uint32 // max_versions
		purged         bool   // the name had versions before
		staged         []core.Op
		served         []uint64
	}{
		"a put":                      {staged: []core.Op{plain}, served: []uint64{1, 2}},
		"room for one put":           {own: 4, staged: []core.Op{plain}, served: []uint64{1, 2}},
		"no room for two puts":       {own: 4, staged: []core.Op{plain, plain}, served: []uint64{2}},
		"the secret's limit":         {own: 3, staged: []core.Op{plain}, served: []uint64{2}},
		"the namespace's limit":      {inherited: 3, staged: []core.Op{plain}, served: []uint64{2}},
		"the higher limit counts":    {own: 1, inherited: 4, staged: []core.Op{plain}, served: []uint64{1, 2}},
		"numbers after a purge":      {own: 3, purged: true, staged: []core.Op{plain}, served: []uint64{2}},
		"a limit that was lowered":   {own: 1, staged: []core.Op{plain}},
		"a put that sets a limit":    {staged: []core.Op{limiting}},
		"a put behind another limit": {staged: []core.Op{{Kind: metapb.OpKind_SET_METADATA, Key: "K", Options: keeping(1)}, plain}},
		"a destroy":                  {staged: []core.Op{{Kind: metapb.OpKind_DESTROY, Key: "K", Versions: []uint64{1}}, plain}},
		"a delete of a version":      {staged: []core.Op{{Kind: metapb.OpKind_DELETE_VERSIONS, Key: "K", Versions: []uint64{1}}}},
		"a purge":                    {staged: []core.Op{{Kind: metapb.OpKind_PURGE, Key: "K"}}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, tight, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				if test.purged {
					threeVersions(t, c)
					n.Applied(0, c.Begin("app", core.Op{Kind: metapb.OpKind_PURGE, Key: "K"}).PrepareAndCommit())
				}
				threeVersions(t, c)
				c.Begin("app", core.Op{Kind: metapb.OpKind_SET_METADATA, Key: "K", Options: keeping(test.own)}).PrepareAndCommit()
				c.Begin("app", core.Op{Kind: metapb.OpKind_SET_LIMITS, Options: keeping(test.inherited)}).PrepareAndCommit()
				c.WaitSettled(time.Minute)
				var writes []*core.ManualTxn
				for i, op := range test.staged {
					h := c.Begin("app", op)
					h.Limits = meta.CombineLimits(nil, &metapb.Limits{MaxVersions: test.inherited})
					writes = append(writes, h.PrepareAt(1-i, 2, 3))
				}
				cutAllFromLog(c)

				var served []uint64
				var answers []dsv.Found
				for version := range uint64(5) {
					f, err := get(n, dsv.ReadOptions{Version: version})
					_, headErr := head(n, dsv.ReadOptions{Version: version})
					_, entryErr := n.Gateway.Secrets.Entry(ctx, n.Session(), path("K"), version)
					asked := []gateway.ReadQuery{{Key: path("K").Key, Version: version, Value: true}}
					_, batchErr := n.Gateway.Secrets.Read(ctx, n.Session(), path("K").NS, asked, dsv.Strict)
					for _, other := range []error{headErr, entryErr, batchErr} {
						if dsv.CodeOf(other) != dsv.CodeOf(err) {
							t.Errorf("version %d: a get has %v, and another read %v", version, err, other)
						}
					}
					if err != nil {
						blocked(t, err)
						continue
					}
					value(t, "beside the writes", f, err, fmt.Sprint("v", version), version)
					served = append(served, version)
					answers = append(answers, f)
				}
				if !reflect.DeepEqual(served, test.served) {
					t.Errorf("served the versions %v, want %v", served, test.served)
				}

				for i := range c.Nodes {
					c.HealLog(i)
				}
				for _, h := range writes {
					n.Applied(0, h.Commit())
					if status := h.Status(0); status.State != meta.TxCommitted {
						t.Fatalf("a staged write is %v: %s", status.State, status.Code)
					}
				}
				for _, before := range answers {
					after, err := get(n, dsv.ReadOptions{Version: before.Version})
					if err != nil || after.State != before.State || after.ValidTo != before.ValidTo {
						t.Errorf("the writes have changed %+v into %+v, %v", before, after, err)
					}
				}
			})
		})
	}
}

func TestAStagedPutIsKnownAfterARestart(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		threeVersions(t, c)
		c.Begin("app", update("K", "new")).PrepareAt(0, 1, 2, 3)
		n := c.Nodes[0]
		n.Stop()
		n.Start()
		n.Ready()
		cutAllFromLog(c)
		_, err := get(n, dsv.ReadOptions{})
		blocked(t, err)
		f, err := get(n, dsv.ReadOptions{Version: 1})
		value(t, "after the restart", f, err, "v1", 1)
	})
}

// The reader has not staged the write, and reaches two holders that have.
func TestAllHoldersMustCallAWriteAPut(t *testing.T) {
	for name, test := range map[string]struct {
		op      core.Op
		effects []*wire.Effect
	}{
		"an earlier release": {op: update("K", "new")},
		"a liar":             {core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", All: true}, []*wire.Effect{{OnlyAdds: true}}},
	} {
		for _, odd := range []int{1, 2} {
			t.Run(fmt.Sprint(name, odd), func(t *testing.T) {
				bubble(t, tight, func(t *testing.T, c *core.Cluster) {
					threeVersions(t, c)
					c.Begin("app", test.op).PrepareAt(1, 2, 3)
					c.Nodes[3].Stop()
					c.Net.DelayBoth(c.Nodes[0].Host, c.Nodes[2].Host, time.Millisecond)
					c.Nodes[odd].AlterResponse.Set(changeAnswers(func(m *wire.FetchResponse) { m.Effects = test.effects }))
					cutAllFromLog(c)
					_, err := get(c.Nodes[0], dsv.ReadOptions{Version: 1})
					blocked(t, err)
				})
			})
		}
	}
}

func TestABlockedReadNamesTheKeyAndTheWayOut(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		narrow, _ := c.TokenWith("narrow", core.Rules("app:COLD=list,read"))
		put(t, c.Nodes[0], "HOT", "old")
		c.WaitSettled(time.Minute)
		c.Begin("app", update("HOT", "new")).PrepareAt(1, 2, 3)
		cutAllFromLog(c)
		hot := path("HOT")
		for _, n := range c.Nodes[:2] { // The first has not staged the write.
			_, getErr := get(n, dsv.ReadOptions{}, hot)
			_, historyErr := n.Gateway.Secrets.History(ctx, n.Session(), hot, dsv.ReadOptions{})
			_, listErr := n.Gateway.Secrets.List(ctx, n.Session(), hot.NS, dsv.ListOptions{Limit: 9})
			_, batchErr := n.Gateway.Secrets.Read(ctx, n.Session(), hot.NS, []gateway.ReadQuery{{Key: path("COLD").Key}, {Key: hot.Key}}, dsv.Strict)
			for _, err := range []error{getErr, historyErr, listErr, batchErr} {
				for _, want := range []string{"a write to HOT", "--only", "consistency=local"} {
					if text := blocked(t, err); !strings.Contains(text, want) {
						t.Errorf("%s: %q lacks %q", n.ID, text, want)
					}
				}
			}
			_, err := n.Gateway.Secrets.List(ctx, n.As(narrow), hot.NS, dsv.ListOptions{Limit: 9})
			if text := blocked(t, err); strings.Contains(err.Error(), "HOT") || !strings.Contains(text, "consistency=local") {
				t.Errorf("%s tells a caller who may not see the key: %v", n.ID, err)
			}
		}
	})
}

func TestOneHolderCannotChooseTheBlockingKey(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		invented := c.Begin("app", update("K", "new")).Tx.Bytes()
		c.Nodes[1].AlterResponse.Set(changeAnswers(func(m *wire.FetchResponse) {
			m.Staged = [][]byte{invented, invented}
			m.Effects = []*wire.Effect{{Key: "INVENTED"}, {Key: "INVENTED"}}
		}))
		c.Nodes[3].Stop()
		cutAllFromLog(c)
		n := c.Nodes[0]
		_, err := n.Gateway.Secrets.List(ctx, n.Session(), path("K").NS, dsv.ListOptions{Limit: 9})
		if text := blocked(t, err); strings.Contains(text, "INVENTED") {
			t.Error(text)
		}
	})
}

// All members that the reader knows have applied the same records, and yet a client has seen the delete.
// This is NewMember of tests/faults/model/unseen.pml.
func TestANewMemberAloneHasSeenAWrite(t *testing.T) {
	bubble(t, core.Options{Nodes: 6, NonMembers: 1}, func(t *testing.T, c *core.Cluster) {
		threeVersions(t, c)
		reader, newcomer := c.Nodes[0], c.Nodes[5]
		h := c.Begin("app", core.Op{Kind: metapb.OpKind_DELETE, Key: "K"}).PrepareAt(0, 1, 2, 3, 4)
		cutAllFromLog(c)
		at := h.Commit()
		c.ActivateConfig(c.ConfigWithMember(newcomer), commitlog.Control, 0)
		c.HealLog(5)
		newcomer.Start()
		time.Sleep(5 * time.Second)

		_, err := head(newcomer, dsv.ReadOptions{})
		kind(t, "a strict read at the new member", err, dsv.KindNotFound)
		for _, n := range c.Nodes[:5] {
			if applied := n.Rep.Partitions.Applied(0); applied != at-1 {
				t.Fatalf("%s has applied %d, and the delete is at %d", n.ID, applied, at)
			}
		}
		_, err = get(reader, dsv.ReadOptions{})
		blocked(t, err)
	})
}
