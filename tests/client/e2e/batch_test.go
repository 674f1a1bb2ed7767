package e2e_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

func TestABatchChecksTheConditionsOfItsOptions(t *testing.T) {
	ctx := t.Context()
	for root, c := range map[string]*client.Client{"open": ordinary(t), "safe": endToEnd(t)} {
		ns := fresh(root)
		a, b := in(ns, "A"), in(ns, "B")
		before := must(c.Put(ctx, a, text("first"), nil)).Position
		must(c.Put(ctx, a, text("second"), nil))
		ops := []dsv.Op{
			{Kind: dsv.OpPut, Key: a.Key, Value: text("new")},
			{Kind: dsv.OpPut, Key: b.Key, Value: text("new"), IfVersion: new(uint64)},
		}
		for _, o := range []client.WriteOptions{{IfVersion: new(uint64(1))}, {IfLastVersion: new(uint64(1))}, {IfUnchangedSince: &before}} {
			if _, err := c.Batch(ctx, ns, ops, &o); dsv.CodeOf(err) != dsv.CodeVersionMismatch || dsv.AsError(err).Index != 1 {
				t.Errorf("%s, %+v: %v", root, o, err)
			}
		}
		right := &client.WriteOptions{IfVersion: new(uint64(2))}
		if _, err := c.Batch(ctx, ns, ops, right); err != nil || ops[0].IfVersion != nil {
			t.Errorf("%s, with the right condition: %v, and the caller's operation is %+v", root, err, ops[0])
		}
		if _, err := c.Batch(ctx, ns, []dsv.Op{{Kind: dsv.OpGet, Key: a.Key}}, right); err != nil {
			t.Errorf("%s, a get: %v", root, err)
		}
	}
}
