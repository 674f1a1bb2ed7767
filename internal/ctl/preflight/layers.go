package preflight

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
)

// fewNamespaces are asked one by one, which costs no more than to list all environments.
const fewNamespaces = 8

// PossibleLayers returns the namespaces without those that are surely in no recorded environment. It can rule one out
// only if the client may list everything, since the others do not learn of all environments.
func PossibleLayers(ctx context.Context, c *client.Client, namespaces []dsv.Namespace) ([]dsv.Namespace, error) {
	if len(namespaces) <= fewNamespaces || c.EndToEnd() {
		return namespaces, nil
	}
	view, err := FetchProtection(ctx, c)
	if err != nil || view.rights.AllowTree(auth.List, auth.Everything) != nil || len(view.prefixes) > 0 {
		return namespaces, err
	}
	recorded, err := c.Environments(ctx, dsv.EnvironmentsOptions{})
	isLayer := map[dsv.Namespace]bool{}
	for _, e := range recorded.Environments {
		isLayer[e.Namespace] = true
		for _, layer := range e.Inherits {
			isLayer[layer] = true
		}
	}
	return lists.FilterMap(namespaces, func(ns dsv.Namespace) (dsv.Namespace, bool) { return ns, isLayer[ns] }), err
}
