package resolve

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// Located is the cluster's answer about an environment, by key.
type Located struct {
	dsv.Environment
	Keys map[dsv.Key]Location
}

// Location says where an environment has a key.
type Location struct {
	Layer   dsv.Namespace  // of Secret or Fault; zero if no layer has the key
	Secret  dsv.Found      // without its value
	Fault   dsv.Fault      // why the key must not be read, if it has a code
	Missing dsv.MissingKey // if no layer has the key
}

// HasValue reports whether the key can be read.
func (l Location) HasValue() bool { return !l.Layer.IsZero() && l.Fault.Code == "" }

// IsLost reports whether an override is gone otherwise than by a delete. A read of Layer shows any other fault.
func (l Location) IsLost() bool {
	return l.Fault.Code != "" && l.Fault.Code != dsv.CodeExpired && l.Fault.Code != dsv.CodeDeleted
}

// LayersOf returns the layers of ns, which is the last of them: the given ones, or else those that it has recorded.
func (o Options) LayersOf(ctx context.Context, c *client.Client, ns dsv.Namespace) ([]dsv.Namespace, error) {
	if len(o.Fallbacks) > 0 { // Locate compares them with the record.
		return append(slices.Clip(o.Fallbacks), ns), nil
	}
	record, err := c.Inheritance(ctx, ns, &dsv.ReadOptions{At: o.At, Consistency: o.Consistency})
	if err != nil && dsv.CodeOf(err) != dsv.CodeDenied { // The read that follows says which right is missing.
		return nil, err
	}
	return append(record.Inherits, ns), nil
}

// Locate asks in which layer of ns each key is, or all keys if none is given. It reads no value.
func (o Options) Locate(ctx context.Context, c *client.Client, note output.NoteFunc, ns dsv.Namespace, keys []dsv.Key) (Located, error) {
	env, err := c.ListEnvironment(ctx, ns, &dsv.EnvironmentOptions{
		Inherits:    o.Fallbacks,
		Keys:        slices.Collect(maps.Keys(lists.Set(keys))),
		At:          o.At,
		Pinned:      o.Pinned && !o.At.IsZero(),
		Consistency: o.Consistency,
	})
	if err != nil {
		return Located{}, err
	}
	found := Located{env, map[dsv.Key]Location{}}
	add := func(namespace, key string, at Location) bool {
		path, err := dsv.ParsePath(namespace, key)
		at.Layer = path.NS
		found.Keys[path.Key] = at
		return err == nil && slices.Contains(env.Layers, path.NS)
	}
	for _, missing := range env.Missing {
		found.Keys[missing.Key] = Location{Missing: missing}
	}
	for _, secret := range env.Secrets {
		if !add(secret.Namespace, secret.Key, Location{Secret: secret}) {
			return Located{}, ErrOtherFile
		}
	}
	for _, fault := range env.Faults {
		if namespace, key, _ := strings.Cut(fault.Name, ":"); !add(namespace, key, Location{Fault: fault}) {
			return Located{}, ErrOtherFile
		}
	}
	o.warnOfLayers(note, env)
	return found, nil
}

func (o Options) warnOfLayers(note output.NoteFunc, env dsv.Environment) {
	for _, layer := range env.Unchecked {
		if o.Pinned && !o.At.IsZero() {
			note("WARNING: without the list and history rights on %s, the result also includes secrets that were moved there after the time of --at", layer)
		} else {
			note("note: no secret comes from %s. Without the list right there, dsvctl cannot check whether the name is misspelt", layer)
		}
	}
}
