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
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// A snapshot takes two steps. One answer of a node says which version each secret of a namespace has, and those versions
// are then read by their numbers, in as many requests as their size demands.

// pin is the version of a secret that gives a name its value.
type pin struct {
	name    string
	path    dsv.Path
	version uint64
	labels  dsv.Labels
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
	pins := map[dsv.Namespace][]pin{}
	for _, name := range names {
		p, err := transfer.ResolveName(l.layers[len(l.layers)-1], name)
		if err != nil {
			return nil, err
		}
		listed := l.secrets[p]
		next := pin{name, p, listed.Version, listed.Labels}
		if at, isLocated := l.located[name]; isLocated {
			next = pin{name, dsv.Path{NS: at.Layer, Key: p.Key}, at.Secret.Version, at.Secret.Labels}
			o.warnIfNotFinal(a, at.Secret.NotFinal)
		}
		pins[next.path.NS] = append(pins[next.path.NS], next)
	}
	for ns, group := range pins {
		if listIsEnough := l.located != nil || o.At.IsZero() && !l.torn[ns]; listIsEnough {
			continue
		}
		group, err := o.pinAgain(ctx, a, c, group)
		if err != nil {
			return nil, err
		}
		if pins[ns] = group; len(group) == 0 {
			delete(pins, ns)
		}
	}
	return pins, nil
}

// pinAgain looks up the versions of secrets of one namespace, and drops those that have none.
func (o *ReadOptions) pinAgain(ctx context.Context, a *cmdutil.App, c *client.Client, group []pin) (pins []pin, _ error) {
	states, err := statesAtOnce(ctx, c, o.lookup(a), group[0].path.NS, lists.Map(group, func(p pin) dsv.Key { return p.path.Key }))
	if err != nil {
		return nil, err
	}
	for i, p := range group {
		state := states[i]
		o.warnIfNotFinal(a, state.NotFinal)
		switch {
		case state.State == dsv.RefFound:
			p.version = state.Version
			pins = append(pins, p)
		case dsv.Code(state.State) != dsv.CodeNotFound: // A read of that one secret says why it has no value.
			_, err = o.Get(ctx, a, c, p.path, 0)
			return nil, cmp.Or(err, error(resolve.ErrChanged))
		case state.Gone != "" && !o.At.IsZero():
			return nil, resolve.LostSince(p.path, state.Gone, state.MovedTo)
		}
	}
	return pins, nil
}

// statesAtOnce is [resolve.Options.StatesIn] as of one moment. If the keys need several requests, two rounds must agree.
func statesAtOnce(ctx context.Context, c *client.Client, o resolve.Options, ns dsv.Namespace, keys []dsv.Key) ([]dsv.Reference, error) {
	states, err := o.StatesIn(ctx, c, ns, keys)
	if err != nil || len(keys) <= dotenv.MaxSecret {
		return states, err
	}
	again, err := o.StatesIn(ctx, c, ns, keys)
	agree := func(a, b dsv.Reference) bool { return a.State == b.State && a.Version == b.Version }
	if err == nil && !slices.EqualFunc(states, again, agree) {
		err = resolve.ErrChanged
	}
	return states, err
}

// readPins reads the pinned versions, by name.
func (o *ReadOptions) readPins(ctx context.Context, a *cmdutil.App, c *client.Client, pins map[dsv.Namespace][]pin) (Snapshot, error) {
	all := Snapshot{}
	alone := map[string]pin{}
	var batches [][]pin
	for _, group := range pins {
		if cmp.Or(o.Consistency, dsv.Strict) == dsv.Strict { // A batch is always strict.
			batches = slices.AppendSeq(batches, slices.Chunk(group, dsv.MaxBatchOps))
			continue
		}
		for _, p := range group {
			alone[p.name] = p
		}
	}
	count := output.NoteFunc(a.Note).Counter("read", len(slices.Concat(batches...)))
	results, err := fanout.Map(ctx, fanout.Batches, batches, func(ctx context.Context, batch []pin) ([]dsv.Found, error) {
		gets := lists.Map(batch, func(p pin) dsv.Op { return dsv.Op{Kind: dsv.OpGet, Key: p.path.Key, Version: p.version} })
		found, err := migrate.GetAll(ctx, c, batch[0].path.NS, gets)
		count(len(found))
		return found, err
	})
	if err != nil {
		return nil, err
	}
	for i, batch := range batches {
		for j, found := range results[i] {
			found.Labels = batch[j].labels // A batch has none.
			all[batch[j].name] = batch[j].named(found)
		}
	}
	var mu sync.Mutex
	_, err = transfer.Gather(ctx, a.Note, slices.Collect(maps.Keys(alone)), func(ctx context.Context, name string) (dsv.Secret, error) {
		found, err := c.Get(ctx, alone[name].path, &dsv.ReadOptions{Version: alone[name].version, Consistency: o.Consistency})
		mu.Lock()
		defer mu.Unlock()
		all[name] = alone[name].named(found)
		return found.Value, err
	})
	return all, err
}
