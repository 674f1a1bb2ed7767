package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// maxLookups is how many secret() a .env file may have.
const maxLookups = 2000

// layerSource implements [layers.Source] and [layers.Watcher] by calls about single namespaces, which every node and the
// holders answer. It serves one round, and does not notice later changes.
type layerSource struct {
	c       *Client
	options dsv.EnvironmentOptions
	values  bool // the right list is not enough

	allowsUnprotected bool // a protected environment may have a layer that is not

	*knownRights
	stack     []dsv.Namespace // the layers of the namespace whose record was read last
	listed    map[dsv.Namespace]map[dsv.Key]dsv.Name
	answers   int             // about secrets; each comes from another snapshot
	unchecked []dsv.Namespace // as in dsv.Environment
}

// knownRights is what the rounds of one read share.
type knownRights struct {
	me        *dsv.Identity // nil until it is needed
	allowsAll map[dsv.Namespace]bool
}

func (c *Client) newLayerSource(o dsv.EnvironmentOptions, values bool) *layerSource {
	rights := &knownRights{allowsAll: map[dsv.Namespace]bool{}}
	return &layerSource{c: c, options: o, values: values, knownRights: rights, listed: map[dsv.Namespace]map[dsv.Key]dsv.Name{}}
}

func (src *layerSource) identity(ctx context.Context) (dsv.Identity, error) {
	if src.me == nil {
		me, err := src.c.WhoAmI(ctx)
		if err != nil {
			return me, err
		}
		src.me = &me
	}
	return *src.me, nil
}

func (src *layerSource) Inheritance(ctx context.Context, ns dsv.Namespace) (dsv.Inheritance, error) {
	record, err := src.c.Inheritance(ctx, ns, &dsv.ReadOptions{Consistency: src.options.Consistency})
	src.stack = slices.Concat(record.Inherits, src.options.Inherits, []dsv.Namespace{ns})
	if err != nil || !src.c.EndToEnd() || len(record.Inherits) == 0 || src.allowsUnprotected {
		return record, err
	}
	me, err := src.identity(ctx) // The namespace may have been protected after its list was set.
	if err != nil {
		return record, err
	}
	return record, layers.CheckProtected(me.Protected, ns, record.Inherits)
}

func (src *layerSource) Watch(ctx context.Context, ns dsv.Namespace, before *dsv.Changes) (dsv.Changes, error) {
	return src.c.Watch(ctx, ns, "", before)
}

func (src *layerSource) Keys(ctx context.Context, ns dsv.Namespace) (map[dsv.Key]bool, error) {
	if err := src.listStack(ctx); err != nil {
		return nil, err
	}
	listed, isAllowed, err := src.listIfAllowed(ctx, ns)
	if err == nil && !isAllowed {
		err = src.denialOfAll(ctx, ns)
	}
	keys := make(map[dsv.Key]bool, len(listed))
	for key, name := range listed {
		keys[key] = !name.Deleted || hasExpired(name) || !src.options.At.IsZero()
	}
	return keys, err
}

// denialOfAll returns the error for a layer of which the token has no key, or only some. A node's own refusal says
// more, and reaches the audit log.
func (src *layerSource) denialOfAll(ctx context.Context, ns dsv.Namespace) error {
	if _, err := src.c.List(ctx, ns, &dsv.ListOptions{Limit: 1, Consistency: src.options.Consistency}); err != nil {
		return err
	}
	return dsv.E(dsv.KindDenied, dsv.CodeDenied, fmt.Sprintf("the token may not list and read all keys of %s: name the keys", ns))
}

func hasExpired(name dsv.Name) bool { return name.Deleted && !name.Expires.IsZero() }

func (src *layerSource) IsUnused(ctx context.Context, ns dsv.Namespace) (bool, error) {
	isAllowed, err := src.mayListAll(ctx, ns)
	if err != nil {
		return false, err
	}
	if !isAllowed {
		return false, dsv.E(dsv.KindDenied, dsv.CodeDenied, "the token may not list all keys of "+ns.String())
	}
	page, err := src.c.List(ctx, ns, &dsv.ListOptions{Limit: 1, Deleted: true, SyncMarks: true, Consistency: src.options.Consistency})
	return len(page.Names) == 0, err
}

// mayListAll asks for the token's rights, since a list leaves out keys without a word, and a refused one is audited.
func (src *layerSource) mayListAll(ctx context.Context, ns dsv.Namespace) (isAllowed bool, err error) {
	if isAllowed, isKnown := src.allowsAll[ns]; isKnown {
		return isAllowed, nil
	}
	if src.c.EndToEnd() {
		var me dsv.Identity
		if me, err = src.identity(ctx); err != nil {
			return false, err
		}
		isAllowed, err = atExtendedHolders(ctx, src.c, "list", ns, func(_ context.Context, h extendedHolders) (bool, error) {
			return h.AllowsAll(me, ns, src.values), nil
		})
	} else {
		// This package knows no rules, so a key that none names stands for all.
		anyKey, _ := dsv.ParseKey("0-any-key-0") // It is well-formed.
		var rights dsv.Rights
		rights, err = src.c.Explain(ctx, dsv.Path{NS: ns, Key: anyKey}, dsv.Subject{})
		isAllowed = slices.Contains(rights.Verbs, "list") && (!src.values || slices.Contains(rights.Verbs, "read")) &&
			!slices.ContainsFunc(rights.Rules, func(r dsv.RuleEffect) bool { return exceptsKeys(r, ns) })
	}
	if err == nil {
		src.allowsAll[ns] = isAllowed
	}
	return isAllowed, err
}

// exceptsKeys reports whether a rule that allows most keys of a namespace may leave out some.
func exceptsKeys(rule dsv.RuleEffect, ns dsv.Namespace) bool {
	exceptions := strings.Split(rule.Prefix, " except ")[1:]
	return rule.Effect == dsv.RuleAllows && slices.ContainsFunc(exceptions, func(exception string) bool {
		where, _, hasKey := strings.Cut(exception, ":")
		return hasKey && (where == ns.String() || strings.ContainsAny(where, "*{"))
	})
}

// listIfAllowed returns all names that a namespace has ever had, or false if the token would get only some.
func (src *layerSource) listIfAllowed(ctx context.Context, ns dsv.Namespace) (map[dsv.Key]dsv.Name, bool, error) {
	if listed, isKnown := src.listed[ns]; isKnown {
		return listed, true, nil
	}
	if isAllowed, err := src.mayListAll(ctx, ns); err != nil || !isAllowed {
		return nil, false, err
	}
	if err := src.list(ctx, ns); err != nil {
		return nil, false, err
	}
	return src.listed[ns], true, nil
}

// listStack lists the layers ahead of the resolver, which asks for one after another.
func (src *layerSource) listStack(ctx context.Context) error {
	if !src.options.At.IsZero() { // The list of that time may be another.
		return nil
	}
	var wanted []dsv.Namespace
	for _, layer := range src.stack {
		isAllowed, err := src.mayListAll(ctx, layer)
		if err != nil || !isAllowed {
			return nil // The resolver meets this too, if it needs the layer.
		}
		if src.listed[layer] == nil && !slices.Contains(wanted, layer) {
			wanted = append(wanted, layer)
		}
	}
	return src.list(ctx, wanted...)
}

// list fetches the names of several namespaces at once.
func (src *layerSource) list(ctx context.Context, namespaces ...dsv.Namespace) error {
	var mu sync.Mutex
	return eachAtOnce(namespaces, func(ns dsv.Namespace) error {
		listed, pages, err := src.allPages(ctx, ns)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		src.listed[ns] = listed
		src.answers += pages
		return nil
	})
}

func (src *layerSource) allPages(ctx context.Context, ns dsv.Namespace) (map[dsv.Key]dsv.Name, int, error) {
	listed := map[dsv.Key]dsv.Name{}
	o := dsv.ListOptions{Limit: dsv.MaxList, Deleted: true, SyncMarks: true, Consistency: src.options.Consistency}
	for pages := 1; ; pages++ {
		page, err := src.c.List(ctx, ns, &o)
		if err != nil {
			return nil, 0, err
		}
		for _, name := range page.Names {
			key, err := dsv.ParseKey(name.Key)
			if err != nil {
				return nil, 0, err
			}
			listed[key] = name
		}
		if page.Next <= o.After {
			return listed, pages, nil
		}
		o.After = page.Next
	}
}

// eachAtOnce returns the error of the lowest layer that has one, after all calls have ended.
func eachAtOnce(namespaces []dsv.Namespace, do func(dsv.Namespace) error) error {
	errs := make([]error, len(namespaces))
	var group sync.WaitGroup
	for i, ns := range namespaces {
		group.Go(func() { errs[i] = do(ns) })
	}
	group.Wait()
	return cmp.Or(errs...)
}

func (src *layerSource) Look(ctx context.Context, ns dsv.Namespace, keys []dsv.Key) ([]layers.State, error) {
	states := make([]layers.State, len(keys))
	var unknown []int
	for i, key := range keys {
		if name, isListed := src.listed[ns][key]; isListed && !name.Deleted && src.options.At.IsZero() {
			states[i] = stateOfName(name)
		} else {
			unknown = append(unknown, i)
		}
	}
	for part := range slices.Chunk(unknown, maxLookups) {
		if err := src.lookUp(ctx, ns, keys, part, states); err != nil {
			return nil, err
		}
	}
	if err := src.addFromList(ctx, ns, keys, states); err != nil {
		return nil, err
	}
	return states, src.markArrivals(ctx, ns, keys, states)
}

// lookUp fills in the states at some indexes. The dry run of a .env file tells those of many keys, and reads no value.
func (src *layerSource) lookUp(ctx context.Context, ns dsv.Namespace, keys []dsv.Key, indexes []int, states []layers.State) error {
	r := dsv.EnvRequest{Answer: dsv.AnswerNothing, DryRun: true, At: src.options.At, Consistency: src.options.Consistency}
	for _, i := range indexes {
		r.Text = fmt.Appendf(r.Text, "_=secret(%s:%s)\n", ns, keys[i])
	}
	got, err := src.c.Env(ctx, ns, r, nil)
	src.answers++
	switch {
	case err != nil && dsv.KindOf(err) == dsv.KindDenied:
		for _, i := range indexes {
			states[i].Err = err
		}
		return nil
	case err != nil:
		return err
	case len(got.References) != len(indexes):
		return dsv.AsError(errors.New("the node has answered for other keys"))
	}
	for j, ref := range got.References {
		states[indexes[j]] = stateOfReference(dsv.Path{NS: ns, Key: keys[indexes[j]]}, ref)
	}
	return nil
}

func stateOfReference(p dsv.Path, ref dsv.Reference) layers.State {
	e := &dsv.Error{Kind: dsv.KindNotFound, Code: dsv.Code(ref.State), Detail: "the version was " + ref.State, Gone: ref.Gone, MovedTo: ref.MovedTo}
	switch {
	case ref.State == dsv.RefFound:
		return layers.State{Found: dsv.Found{Version: ref.Version, Expires: ref.Expires, Due: ref.Due, NotFinal: ref.NotFinal}}
	case e.Code == dsv.CodeDenied:
		e.Kind = dsv.KindDenied
		e.Detail = "the token may not read " + p.String()
	}
	return layers.State{Err: e}
}

// stateOfName returns what a list tells of a key now. It takes a destroyed secret for a deleted one.
func stateOfName(name dsv.Name) layers.State {
	e := dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "the secret does not exist")
	switch {
	case name.Key != "" && !name.Deleted:
		return layers.State{Found: dsv.Found{Version: name.Version, Expires: name.Expires, Due: name.Due, Labels: name.Labels}}
	case hasExpired(name):
		e.Code = dsv.CodeExpired
	case name.Purged:
		e.Gone = dsv.GonePurged
	}
	return layers.State{Err: e}
}

// addFromList adds what only a list tells: the present state to a token that may not read, and that a secret had expired
// by an earlier time.
func (src *layerSource) addFromList(ctx context.Context, ns dsv.Namespace, keys []dsv.Key, states []layers.State) error {
	at := src.options.At
	for i, key := range keys {
		code := dsv.CodeOf(states[i].Err)
		isOnlyListed := code == dsv.CodeDenied && at.IsZero() && !src.values
		if mayHaveExpired := code == dsv.CodeNotFound && !at.IsZero(); !isOnlyListed && !mayHaveExpired {
			continue
		}
		listed, isAllowed, err := src.listIfAllowed(ctx, ns)
		if err != nil || !isAllowed {
			return err
		}
		if name := listed[key]; isOnlyListed || hasExpired(name) && !name.Expires.After(at) {
			states[i] = stateOfName(name)
		}
	}
	return nil
}
