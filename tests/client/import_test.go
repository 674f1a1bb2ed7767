package client_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestImportHistory(t *testing.T) {
	cluster := core.New(t, core.Options{})
	node := apitest.ServeGateway(t, api.GatewayOf(cluster.Nodes[0].Gateway), nil)
	c, err := client.New(client.Config{Endpoints: []string{node.URL}, CAFile: node.CAFile, Token: cluster.Token})
	cluster.Must(err)
	ctx, p := t.Context(), core.Path("app", "K")
	year := func(y int) dsv.Time { return dsv.Time{Time: time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC)} }
	version := func(n uint64, from int, value string) dsv.Op {
		past := &dsv.ImportedVersion{Version: n, Author: "alice", Intervals: []dsv.Interval{{From: year(from)}}}
		return dsv.Op{Value: dsv.SecretOf([]byte(value)), Import: past}
	}
	want := func(what string, err error, code dsv.Code) {
		t.Helper()
		if dsv.CodeOf(err) != code {
			t.Fatalf("%s: %v, want the code %q", what, err, code)
		}
	}
	ops := []dsv.Op{version(2, 2010, "a"), version(3, 2012, ""), version(1205, 2011, "out of order"), version(1206, 2999, "ahead")}
	ops[1].Import.DeletedAt = year(2020)

	ops[2].JSON = true // It is not, which interrupts the import.
	_, err = c.ImportHistory(ctx, p, ops)
	want("the first try", err, dsv.CodeInvalid)
	_, err = c.Get(ctx, p, nil)
	want("a read meanwhile", err, dsv.CodeNotFound)
	_, err = c.Put(ctx, p, dsv.SecretOf([]byte("x")), nil)
	want("a put meanwhile", err, dsv.CodeImporting)

	ops[2].JSON = false
	for _, left := range []int{2, 0} {
		if n, err := c.ImportHistory(ctx, p, ops); err != nil || n != left {
			t.Fatalf("%d versions, want %d: %v", n, left, err)
		}
	}
	_, err = c.ImportHistory(ctx, p, []dsv.Op{version(2, 2009, "a")})
	want("a different history", err, dsv.CodeExists)

	for at, value := range map[dsv.Time]string{year(2011): "a", year(2015): "out of order", {}: "ahead"} {
		f, err := c.Get(ctx, p, &dsv.ReadOptions{At: at.Time})
		if err != nil || string(f.Value.Reveal()) != value || f.Author != "alice" || f.ValidFrom.After(time.Now()) {
			t.Errorf("at %v: %+v, %v", at, f, err)
		}
	}
	for n, code := range map[uint64]dsv.Code{1: dsv.CodeDestroyed, 3: dsv.CodeDeleted, 1100: dsv.CodeDestroyed} {
		_, err = c.Get(ctx, p, &dsv.ReadOptions{Version: n})
		want("a read by number", err, code)
	}
	h, err := c.History(ctx, p, nil)
	if err != nil || len(h.Versions) != 1206 || h.Authors[h.Versions[1].ImportedBy] != "everything" {
		t.Errorf("%d versions by %v: %v", len(h.Versions), h.Authors, err)
	}

	// A limit takes the skipped versions, but not the shards of the version that brought them.
	keep := &dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(3))}}
	_, err = c.Put(ctx, p, dsv.SecretOf([]byte("x")), &client.WriteOptions{Metadata: keep})
	want("a put afterwards", err, "")
	cluster.WaitShards(p.NS, 3)
}
