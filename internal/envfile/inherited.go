package envfile

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// sought is a key that a reference asks for at a time, without naming a namespace.
type sought struct {
	key dsv.Key
	at  int64 // µs; 0 = now
}

func soughtBy(r dotenv.Ref) sought { return sought{r.Key, request.Micros(r.At)} }

// readInherited looks in the layers of the request's namespace for each secret() that names no namespace and was not
// found. A file whose secrets all lie in that namespace costs no more for it.
func (a *attempt) readInherited(ctx context.Context) error {
	missing := map[int64][]dsv.Key{}
	for _, r := range a.refs {
		r.Back = 0
		_, isStored := a.values[r.ID()]
		if r.Kind == dotenv.Secret && r.IsBare() && !isStored && dsv.CodeOf(a.found[r.ID()].Err) == dsv.CodeNotFound {
			missing[soughtBy(r).at] = append(missing[soughtBy(r).at], r.Key)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	record, err := a.secrets.Inheritance(ctx, a.Namespace, a.Consistency)
	if err != nil || len(record.Changes) == 0 {
		return err
	}
	for at, keys := range missing {
		if err := a.locate(ctx, layerSource{a, record, dsv.TimeOf(at).Time}, keys); err != nil {
			return err
		}
	}
	a.refs = lists.Map(a.refs, a.inLayer)
	return a.read(ctx)
}

// locate notes from which layer each key comes, or why it must not be read.
func (a *attempt) locate(ctx context.Context, src layerSource, keys []dsv.Key) error {
	env, err := layers.Resolve(ctx, src, a.Namespace, dsv.EnvironmentOptions{Keys: keys, At: src.at})
	if err != nil {
		return err
	}
	for _, secret := range env.Secrets {
		path := layers.PathOf(secret)
		own := a.found[dotenv.Ref{NS: a.Namespace, Key: path.Key, At: src.at}.ID()]
		if path.NS == a.Namespace && own.Err != nil { // It has been written since the first read.
			return errChanged
		}
		a.layers[sought{path.Key, request.Micros(src.at)}] = path.NS
	}
	for _, fault := range env.Faults {
		isAbout := func(key dsv.Key) bool { return strings.HasSuffix(fault.Name, ":"+key.String()) }
		a.blocked[sought{keys[slices.IndexFunc(keys, isAbout)], request.Micros(src.at)}] = fault
	}
	return nil
}

// inLayer returns r with the namespace that its secret comes from.
func (a *attempt) inLayer(r dotenv.Ref) dotenv.Ref {
	r = r.In(a.Namespace, a.At)
	if layer, isInherited := a.layers[soughtBy(r)]; isInherited && r.IsBare() && r.Kind == dotenv.Secret {
		r.NS = layer
	}
	return r
}

// blockedBy returns why the layers give r no value although one has it.
func (a *attempt) blockedBy(r dotenv.Ref) (dsv.Fault, bool) {
	fault, isBlocked := a.blocked[soughtBy(r)]
	return fault, isBlocked && r.IsBare() && r.Kind == dotenv.Secret
}

// layerSource implements [layers.Source] for named keys of one recorded environment.
type layerSource struct {
	attempt *attempt
	record  dsv.Inheritance
	at      time.Time
}

func (src layerSource) Inheritance(context.Context, dsv.Namespace) (dsv.Inheritance, error) {
	return src.record, nil
}

func (layerSource) Keys(context.Context, dsv.Namespace) (map[dsv.Key]bool, error) {
	return nil, auth.ErrDenied
}

func (layerSource) IsUnused(context.Context, dsv.Namespace) (bool, error) {
	return false, auth.ErrDenied
}

func (src layerSource) Look(ctx context.Context, ns dsv.Namespace, keys []dsv.Key) ([]layers.State, error) {
	questions := lists.Map(keys, func(key dsv.Key) request.ReadQuery { return request.ReadQuery{Key: key, At: src.at} })
	answers, err := src.attempt.query(ctx, ns, questions)
	return lists.Map(answers, func(r request.ReadResult) layers.State { return layers.State{Found: r.Found, Err: r.Err} }), err
}
