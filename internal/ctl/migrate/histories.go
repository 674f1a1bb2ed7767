package migrate

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/fanout"
)

// Histories gives the versions and metadata of secrets as they were when it listed them. It asks singly for what its
// lists lack, so a secret that is missing or denied gets the error of its own request.
type Histories struct {
	client *client.Client
	listed map[dsv.Path]dsv.Name
}

// ListHistories lists the parts of namespaces that have the secrets. A list only saves requests, so its failure is no
// error: the token need not have the right, and a node of release 0.6 lists no histories.
func ListHistories(ctx context.Context, c *client.Client, secrets ...dsv.Path) Histories {
	h := Histories{c, map[dsv.Path]dsv.Name{}}
	keys := map[dsv.Namespace][]string{}
	for _, p := range secrets {
		keys[p.NS] = append(keys[p.NS], p.Key.String())
	}
	var parts []part
	for ns, all := range keys {
		slices.Sort(all)
		for some := range slices.Chunk(all, dsv.MaxBatchOps) {
			parts = append(parts, part{ns, some})
		}
	}
	var mu sync.Mutex
	_ = fanout.Each(ctx, fanout.Batches, len(parts), func(ctx context.Context, i int) error {
		listed := parts[i].list(ctx, c)
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(h.listed, listed)
		return nil
	})
	return h
}

// part is some keys of a namespace, in order.
type part struct {
	ns   dsv.Namespace
	keys []string
}

// list begins each page just before the next key that is wanted, since other secrets may lie between the keys.
func (p part) list(ctx context.Context, c *client.Client) map[dsv.Path]dsv.Name {
	listed := map[dsv.Path]dsv.Name{}
	o := dsv.ListOptions{Deleted: true, History: true}
	for left := p.keys; len(left) > 1; {
		o.After = max(o.After, keyBefore(left[0]))
		o.Limit = len(left) + spareNames
		page, err := c.List(ctx, p.ns, &o)
		for _, name := range page.Names {
			key, err := dsv.ParseKey(name.Key)
			if _, isWanted := slices.BinarySearch(left, name.Key); err != nil || !isWanted || name.Metadata == nil {
				continue
			}
			name.Metadata.Position = page.Position
			name.Metadata.Level = page.Level
			listed[dsv.Path{NS: p.ns, Key: key}] = name
		}
		if err != nil || page.Next == "" {
			break
		}
		// The first key is given up even if the page has not reached it, so there are fewer pages than keys.
		reached, _ := slices.BinarySearch(left, page.Next+"\x00")
		left = left[max(reached, 1):]
		o.After = page.Next
	}
	return listed
}

// spareNames leaves room on a page for the names between keyBefore and its key.
const spareNames = 16

// keyBefore returns a key that comes shortly before another, or "".
func keyBefore(key string) string {
	for key != "" {
		last := len(key) - 1
		for _, before := range []string{key[:last] + string(key[last]-1) + "zzz", key[:last]} {
			if _, err := dsv.ParseKey(before); err == nil {
				return before
			}
		}
		key = key[:last]
	}
	return ""
}

// Versions is [client.Client.History].
func (h Histories) Versions(ctx context.Context, p dsv.Path) (dsv.History, error) {
	name := h.listed[p]
	if name.History == nil {
		return h.client.History(ctx, p, nil)
	}
	history := *name.History
	history.Position = name.Metadata.Position
	return history, nil
}

// Metadata is [client.Client.Metadata].
func (h Histories) Metadata(ctx context.Context, p dsv.Path) (dsv.Metadata, error) {
	if metadata := h.listed[p].Metadata; metadata != nil {
		return *metadata, nil
	}
	return h.client.Metadata(ctx, p, nil)
}
