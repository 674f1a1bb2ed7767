package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// maxResolutions bounds how often layers are looked at again because they have changed meanwhile.
const maxResolutions = 20

var errKeepsChanging = dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch,
	"others keep changing these secrets, so they cannot be read as of one moment: try again, or choose fewer")

// resolveLayers does a gateway's part of reading an environment. A client has no snapshot of several answers, so two
// rounds in a row must find the same versions. It then reads those by their numbers.
func (c *Client) resolveLayers(ctx context.Context, ns dsv.Namespace, o dsv.EnvironmentOptions, values bool) (dsv.Environment, error) {
	var earlier dsv.Environment
	rights := c.newLayerSource(o, values).knownRights
	for range maxResolutions {
		src := c.newLayerSource(o, values)
		src.knownRights = rights
		env, err := layers.Resolve(ctx, src, ns, o)
		if err != nil {
			return dsv.Environment{}, err
		}
		if src.answers > 1 && !sameVersions(earlier, env) {
			earlier = env
			continue
		}
		env.Unchecked = slices.Compact(append(env.Unchecked, src.unchecked...))
		if !values {
			return env, nil
		}
		if err := layers.Refusal(env); err != nil {
			return dsv.Environment{}, err
		}
		if err = src.readValues(ctx, env); err == nil {
			return env, nil
		}
		env.Wipe()
		// A write destroys a version that was just found if max_versions has no room for it.
		if kind := dsv.KindOf(err); kind != dsv.KindGone && kind != dsv.KindNotFound {
			return dsv.Environment{}, dsv.AtIndex(err, 0)
		}
	}
	return dsv.Environment{}, errKeepsChanging
}

func sameVersions(a, b dsv.Environment) bool {
	same := func(x, y dsv.Found) bool {
		return x.Namespace == y.Namespace && x.Key == y.Key && x.Version == y.Version
	}
	return slices.Equal(a.Layers, b.Layers) && slices.Equal(a.Faults, b.Faults) && slices.EqualFunc(a.Secrets, b.Secrets, same)
}

// readValues completes the secrets of an environment.
func (src *layerSource) readValues(ctx context.Context, env dsv.Environment) error {
	const fewGets = 8
	wanted := map[string][]*dsv.Found{}
	for i, secret := range env.Secrets {
		wanted[secret.Namespace] = append(wanted[secret.Namespace], &env.Secrets[i])
	}
	for _, layer := range env.Layers {
		if len(wanted[layer.String()]) > fewGets {
			if _, _, err := src.listIfAllowed(ctx, layer); err != nil {
				return err
			}
		}
	}
	return eachAtOnce(env.Layers, func(layer dsv.Namespace) error { return src.readLayer(ctx, layer, wanted[layer.String()]) })
}

// readLayer reads in batches where it can. A batch is always strict, and has no labels, so those must come from a list.
func (src *layerSource) readLayer(ctx context.Context, layer dsv.Namespace, wanted []*dsv.Found) error {
	listed, isListed := src.listed[layer]
	if isListed && cmp.Or(src.options.Consistency, dsv.Strict) == dsv.Strict {
		for part := range slices.Chunk(wanted, dsv.MaxBatchOps) {
			if err := src.readBatch(ctx, layer, part, listed); err != nil {
				return err
			}
		}
		return nil
	}
	for _, secret := range wanted {
		found, err := src.c.Get(ctx, layers.PathOf(*secret), &dsv.ReadOptions{Version: secret.Version, Consistency: src.options.Consistency})
		if err != nil {
			return err
		}
		complete(secret, found)
	}
	return nil
}

// readBatch halves a batch whose values are too large together.
func (src *layerSource) readBatch(ctx context.Context, layer dsv.Namespace, wanted []*dsv.Found, listed map[dsv.Key]dsv.Name) error {
	gets := lists.Map(wanted, func(f *dsv.Found) dsv.Op {
		return dsv.Op{Kind: dsv.OpGet, Key: layers.PathOf(*f).Key, Version: f.Version}
	})
	got, err := src.c.Batch(ctx, layer, gets, nil)
	if dsv.CodeOf(err) == dsv.CodeTooLarge && len(wanted) > 1 {
		half := len(wanted) / 2
		if err := src.readBatch(ctx, layer, wanted[:half], listed); err != nil {
			return err
		}
		return src.readBatch(ctx, layer, wanted[half:], listed)
	}
	for i, found := range got.Found {
		found.Labels = listed[gets[i].Key].Labels
		complete(wanted[i], found)
	}
	return err
}

// complete replaces a secret by what was read for it. A node must not choose where a value is from.
func complete(secret *dsv.Found, found dsv.Found) {
	found.Namespace = secret.Namespace
	found.Key = secret.Key
	found.NotFinal = secret.NotFinal
	*secret = found
}
