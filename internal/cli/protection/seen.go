package protection

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
)

// historiesAtOnce bounds the concurrent requests of WrittenBefore.
const historiesAtOnce = 16

// WrittenBefore returns those secrets whose last value has not been written in its place since a time: it is older, or
// has come with its history from elsewhere. namespace is that of the names that have none.
func WrittenBefore(ctx context.Context, c *client.Client, namespace string, names []dsv.Name, at time.Time) (old []dsv.Name, _ error) {
	for chunk := range slices.Chunk(names, historiesAtOnce) {
		isOld := make([]bool, len(chunk))
		failures := make([]error, len(chunk))
		lists.AtOnce(chunk, func(i int, n dsv.Name) {
			isOld[i], failures[i] = writtenBefore(ctx, c, cmp.Or(n.Namespace, namespace), n.Key, at)
		})
		for i, n := range chunk {
			if failures[i] != nil {
				return nil, failures[i]
			}
			if isOld[i] {
				old = append(old, n)
			}
		}
	}
	return old, nil
}

func writtenBefore(ctx context.Context, c *client.Client, namespace, key string, at time.Time) (bool, error) {
	path, err := dsv.ParsePath(namespace, key)
	if err != nil {
		return false, err
	}
	h, err := c.History(ctx, path, nil)
	if dsv.KindOf(err) == dsv.KindNotFound {
		return false, nil
	}
	if err != nil || len(h.Versions) == 0 {
		return false, err
	}
	last := h.Versions[len(h.Versions)-1]
	isOlder := slices.ContainsFunc(last.Intervals, func(i dsv.Interval) bool { return i.From.Before(at) })
	return isOlder || !last.ImportedAt.IsZero(), nil
}
