package preflight

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// IfUnchanged returns o with the condition that the secret has not changed since a read. since is the offset of that
// read, or zero for no read. A write under the user's own idempotency key gets no condition either, since a repetition
// of the command must send the same request.
//
// A version number alone would not do, because a purge or a move frees a name and its numbers for another secret.
func IfUnchanged(since dsv.Position, o client.WriteOptions) *client.WriteOptions {
	if since != (dsv.Position{}) && o.IdempotencyKey == "" {
		o.IfUnchangedSince = &since
	}
	return &o
}

// OpsIfUnchanged is like IfUnchanged for several operations. since has the offset for each key.
func OpsIfUnchanged(since map[dsv.Key]dsv.Position, ops []dsv.Op) []dsv.Op {
	conditional := slices.Clone(ops)
	for i, op := range ops {
		if offset := since[op.Key]; offset != (dsv.Position{}) {
			conditional[i].IfUnchangedSince = offset.String()
		}
	}
	return conditional
}

// CurrentOffset returns the current offset for a secret, without reading its value.
// It tries a request for each of the verbs list, read and history, and returns zero for a caller who has none of them.
func CurrentOffset(ctx context.Context, c *client.Client, p dsv.Path) (dsv.Position, error) {
	names, err := c.List(ctx, p.NS, &dsv.ListOptions{Prefix: p.Key.String(), Limit: 1})
	offset := names.Position
	if dsv.KindOf(err) == dsv.KindDenied {
		var limits dsv.NamespaceLimits
		limits, err = c.Limits(ctx, p.NS, nil)
		offset = limits.Position
	}
	if dsv.KindOf(err) == dsv.KindDenied {
		var metadata dsv.Metadata
		metadata, err = c.Metadata(ctx, p, nil)
		offset = metadata.Position
	}
	if kind := dsv.KindOf(err); kind == dsv.KindDenied || kind == dsv.KindNotFound {
		return dsv.Position{}, nil
	}
	return offset, err
}
