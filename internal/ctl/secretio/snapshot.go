package secretio

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// A snapshot takes two steps. One answer of a node says which version each secret of a namespace has, and those versions
// are then read by their numbers, in as many requests as their size demands.

// errChanged says that the secrets must be listed again.
var errChanged = dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch,
	"others keep changing these secrets, so they cannot be read as of one moment: try again, or choose fewer")

// pin is the version of a secret that gives a name its value.
type pin struct {
	name    string
	path    dsv.Path
	version uint64
}

// named returns what was read for a pin, under the path that was asked for. A node must not choose where a value is from.
func (p pin) named(found dsv.Found) dsv.Found {
	found.Namespace = p.path.NS.String()
	found.Key = p.path.Key.String()
	return found
}

// pinVersions returns a pin for each of the names that has a value, by the namespace of its secret.
func (o *ReadOptions) pinVersions(
	ctx context.Context, a *cmdutil.App, c *client.Client, l *listing, names []string,
) (map[dsv.Namespace][]pin, error) {
	own := map[dsv.Namespace][]pin{}
	for _, name := range names {
		p, err := transfer.ResolveName(l.layers[len(l.layers)-1], name)
		if err != nil {
			return nil, err
		}
		own[p.NS] = append(own[p.NS], pin{name, p, l.secrets[p].Version})
	}
	pins := map[dsv.Namespace][]pin{}
	for ns, group := range own {
		if listIsEnough := len(l.layers) == 1 && o.At.IsZero() && !l.torn[ns]; !listIsEnough {
			var err error
			if group, err = o.locatePins(ctx, a, c, l.layers, group); err != nil {
				return nil, err
			}
		}
		for _, p := range group {
			pins[p.path.NS] = append(pins[p.path.NS], p)
		}
	}
	return pins, nil
}

// locatePins looks up secrets of one namespace of the last layer as dsvctl run does. It drops those that no layer has.
func (o *ReadOptions) locatePins(ctx context.Context, a *cmdutil.App, c *client.Client, layers []string, group []pin) (pins []pin, _ error) {
	scope := resolve.Scope{Options: resolve.Options{At: o.At.Time, Consistency: o.Consistency}, NS: group[0].path.NS}
	for _, layer := range layers[:len(layers)-1] {
		below, err := transfer.ResolveName(layer, group[0].name)
		if err != nil {
			return nil, err
		}
		scope.Fallbacks = append(scope.Fallbacks, below.NS)
	}
	found, err := locateAtOnce(ctx, c, scope, lists.Map(group, func(p pin) dsv.Key { return p.path.Key }))
	if err != nil {
		return nil, err
	}
	for _, p := range group {
		at := found[p.path.Key]
		if at.State.NotFinal {
			o.warned.Do(func() { a.Note(resolve.NotFinalWarning) })
		}
		switch path := (dsv.Path{NS: at.Layer, Key: p.path.Key}); {
		case at.State.State == dsv.RefFound:
			err = resolve.CheckFallThrough(a.Note, at.Overrides, at.Layer, o.At.Time)
			pins = append(pins, pin{p.name, path, at.State.Version})
		case !at.Layer.IsZero(): // A read of that one secret says why it has no value.
			_, err = o.Get(ctx, a, c, path, 0)
			err = cmp.Or(err, error(errChanged))
		case !o.At.IsZero():
			err = resolve.CheckNoneLost(at.Overrides...)
		}
		if err != nil {
			return nil, err
		}
	}
	return pins, nil
}

// locateAtOnce is [resolve.Scope.Locate] as of one moment. If the keys need several requests, two rounds must agree.
func locateAtOnce(ctx context.Context, c *client.Client, scope resolve.Scope, keys []dsv.Key) (map[dsv.Key]resolve.Location, error) {
	found, err := scope.Locate(ctx, c, keys)
	if err != nil || len(keys) <= dotenv.MaxSecret {
		return found, err
	}
	again, err := scope.Locate(ctx, c, keys)
	agree := func(a, b resolve.Location) bool { return a.Layer == b.Layer && a.State.Version == b.State.Version }
	if err == nil && !maps.EqualFunc(found, again, agree) {
		err = errChanged
	}
	return found, err
}

// readPins reads the pinned versions, by name.
func (o *ReadOptions) readPins(
	ctx context.Context, a *cmdutil.App, c *client.Client, l *listing, pins map[dsv.Namespace][]pin,
) (Snapshot, error) {
	all := Snapshot{}
	alone := map[string]pin{}
	count := output.NoteFunc(a.Note).Counter("read", len(slices.Concat(slices.Collect(maps.Values(pins))...)))
	for _, group := range pins {
		var batched []pin
		for _, p := range group {
			// A batch is always strict, and has no labels.
			if _, isListed := l.secrets[p.path]; isListed && cmp.Or(o.Consistency, dsv.Strict) == dsv.Strict {
				batched = append(batched, p)
			} else {
				alone[p.name] = p
			}
		}
		for part := range slices.Chunk(batched, dsv.MaxBatchOps) {
			results, err := readBatch(ctx, c, part)
			if err != nil {
				return nil, err
			}
			for i, found := range results {
				found.Labels = l.secrets[part[i].path].Labels
				all[part[i].name] = part[i].named(found)
			}
			count(len(part))
		}
	}
	var mu sync.Mutex
	_, err := transfer.Gather(ctx, a.Note, slices.Collect(maps.Keys(alone)), func(ctx context.Context, name string) (dsv.Secret, error) {
		found, err := c.Get(ctx, alone[name].path, &dsv.ReadOptions{Version: alone[name].version, Consistency: o.Consistency})
		mu.Lock()
		defer mu.Unlock()
		all[name] = alone[name].named(found)
		return found.Value, err
	})
	return all, err
}

// readBatch reads versions of one namespace. It halves a batch whose values are too large together.
func readBatch(ctx context.Context, c *client.Client, pins []pin) ([]dsv.Found, error) {
	gets := lists.Map(pins, func(p pin) dsv.Op { return dsv.Op{Kind: dsv.OpGet, Key: p.path.Key, Version: p.version} })
	got, err := c.Batch(ctx, pins[0].path.NS, gets, nil)
	if dsv.KindOf(err) != dsv.KindTooLarge || len(pins) == 1 {
		return got.Found, err
	}
	first, err := readBatch(ctx, c, pins[:len(pins)/2])
	if err != nil {
		return nil, err
	}
	second, err := readBatch(ctx, c, pins[len(pins)/2:])
	return append(first, second...), err
}
