package relay

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// Environment is a named environment of the project in which the console was started. Only a tab that is signed in
// learns of it.
type Environment struct {
	Name      string   `json:"name"`
	Layers    []string `json:"layers"`
	Elsewhere bool     `json:"elsewhere,omitempty"` // it is in another cluster, which this relay does not reach
}

// projectLayers answers the routes about layers as if the cluster had also recorded the environments of a project. So
// the pages work as they do at a node. The client's methods serve end-to-end mode and older nodes too.
type projectLayers []Environment

func (p projectLayers) routes() map[string]route {
	return map[string]route{
		"GET /environments":                   p.list,
		"GET /v1/ns/{ns}/inherits":            p.inherits,
		"GET /v1/ns/{ns}/environment-secrets": p.secrets,
		"GET /v1/ns/{ns}/effect":              p.effect,
	}
}

func (p projectLayers) list(*client.Client, *http.Request, []byte) (response, error) {
	return answer(map[string]any{"environments": append([]Environment{}, p...)}, nil)
}

func (p projectLayers) inherits(c *client.Client, r *http.Request, _ []byte) (response, error) {
	ns, err := readGet(r)
	if err != nil {
		return response{}, err
	}
	return answer(p.inheritance(r.Context(), c, ns))
}

func (p projectLayers) secrets(c *client.Client, r *http.Request, _ []byte) (response, error) {
	ns, err := readGet(r)
	if err != nil {
		return response{}, err
	}
	return answer(c.ListEnvironment(r.Context(), ns, &dsv.EnvironmentOptions{Inherits: p.below(ns)}))
}

func (p projectLayers) effect(c *client.Client, r *http.Request, _ []byte) (response, error) {
	ns, err := readGet(r, "op", "only")
	if err != nil {
		return response{}, err
	}
	change := dsv.PlannedChange{Op: dsv.OpKind(r.URL.Query().Get("op")), Unrecorded: p.stacks()}
	for _, text := range r.URL.Query()["only"] {
		key, err := dsv.ParseKey(text)
		if err != nil {
			return response{}, err
		}
		change.Keys = append(change.Keys, key)
	}
	if len(p.below(ns)) > 0 {
		if _, err := p.inheritance(r.Context(), c, ns); err != nil {
			return response{}, err
		}
	}
	return answer(c.Effect(r.Context(), ns, change))
}

// inheritance returns the record of ns, or else the project's list. It refuses if the two disagree.
func (p projectLayers) inheritance(ctx context.Context, c *client.Client, ns dsv.Namespace) (dsv.Inheritance, error) {
	record, err := c.Inheritance(ctx, ns, nil)
	given := p.below(ns)
	switch {
	case err != nil || len(given) == 0:
		return record, err
	case record.Recorded && !slices.Equal(record.Inherits, given):
		return record, dsv.E(dsv.KindConflict, dsv.CodeOtherLayers, fmt.Sprintf(
			"the cluster says that %s inherits from [%s], and the project says [%s]: "+
				"name only %[1]s in the project, or change the record with dsvctl ns inherit",
			ns, layers.Join(record.Inherits), layers.Join(given)))
	}
	record.Inherits = given
	return record, nil
}

// below returns the lower layers of the first environment whose last layer is ns.
func (p projectLayers) below(ns dsv.Namespace) []dsv.Namespace {
	for _, stack := range p.stacks() {
		if last := len(stack) - 1; stack[last] == ns {
			return stack[:last]
		}
	}
	return nil
}

// stacks returns the layers of each environment in this cluster.
func (p projectLayers) stacks() (stacks [][]dsv.Namespace) {
	for _, e := range p {
		var stack []dsv.Namespace
		for _, name := range e.Layers {
			if layer, err := dsv.ParseNamespace(name); err == nil { // It was checked when the file was read.
				stack = append(stack, layer)
			}
		}
		if len(stack) > 0 && !e.Elsewhere {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// readGet returns the namespace of a request that has only these parameters.
func readGet(r *http.Request, parameters ...string) (dsv.Namespace, error) {
	if err := onlyParameters(r, parameters...); err != nil {
		return dsv.Namespace{}, err
	}
	return dsv.ParseNamespace(r.PathValue("ns"))
}
