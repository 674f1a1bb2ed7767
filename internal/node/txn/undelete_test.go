package txn_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Whoever undeletes one version too often is told what to do instead.
func TestUndeleteTooOften(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		change := func(kind metapb.OpKind) error {
			req := request(c, "K", "v")
			if req.Ops[0].Kind = kind; kind != metapb.OpKind_PUT {
				req.Ops[0].Value = dsv.Secret{}
			}
			_, err := run(c.Nodes[0], 4*time.Second, req)
			return err
		}
		c.Must(change(metapb.OpKind_PUT))
		c.Must(change(metapb.OpKind_DELETE))
		c.WaitSettled(time.Minute)
		for _, n := range c.Nodes { // as 999 undeletes leave the row
			tx, err := n.Store.Begin(context.Background(), store.ReadWrite)
			c.Must(err)
			items, _, err := tx.Scan(append(meta.Prefix(0), 'v'), store.Page{})
			c.Must(err)
			row := new(metapb.VersionRow)
			c.Must(proto.Unmarshal(items[0].Value, row))
			row.Earlier = meta.MaxIntervals - 1
			items[0].Value, err = proto.Marshal(row)
			c.Must(err)
			c.Must(tx.Put(items[0].Key, items[0].Value))
			err = tx.Commit()
			c.Must(err)
		}
		err := change(metapb.OpKind_UNDELETE)
		want(t, err, dsv.KindConflict, dsv.CodeTooManyUndeletes, "")
		if err == nil || !strings.Contains(err.Error(), "write the value again") {
			t.Errorf("%v does not say what to do", err)
		}
		c.Must(change(metapb.OpKind_PUT))
		c.Must(change(metapb.OpKind_DELETE))
		c.Must(change(metapb.OpKind_UNDELETE))
	})
}
