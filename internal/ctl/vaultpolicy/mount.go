package vaultpolicy

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Mount is a KV engine.
type Mount struct {
	Path    string // as the policies have it
	Version int    // 1 or 2

	namespace string // of its secrets in DSV
}

// operation is one kind of request to a KV engine.
type operation struct {
	endpoint   string // "" in version 1
	capability capability
	verbs      auth.Verb // that DSV demands for it
	// minor, if set, names an operation that is too limited to justify granting its verbs.
	// Every other operation has one verb, which is granted wherever the operation is allowed.
	minor string
}

var patchData = operation{endpoint: "data", capability: canPatch, verbs: auth.Read | auth.Update, minor: "patching"}

// operations has the operations of each KV version. It follows the routes in server/api/vault.
var operations = map[int][]operation{
	1: {
		{capability: canRead, verbs: auth.Read},
		{capability: canCreate, verbs: auth.Create},
		{capability: canUpdate, verbs: auth.Update},
		{capability: canDelete, verbs: auth.Delete},
		{capability: canList, verbs: auth.List},
		{capability: canScan, verbs: auth.List, minor: "scanning"},
	},
	2: {
		{endpoint: "data", capability: canRead, verbs: auth.Read},
		{endpoint: "data", capability: canCreate, verbs: auth.Create},
		{endpoint: "data", capability: canUpdate, verbs: auth.Update},
		{endpoint: "data", capability: canDelete, verbs: auth.Delete},
		{endpoint: "delete", capability: canUpdate, verbs: auth.Delete},
		{endpoint: "undelete", capability: canUpdate, verbs: auth.Undelete},
		{endpoint: "destroy", capability: canUpdate, verbs: auth.Destroy},
		{endpoint: "metadata", capability: canDelete, verbs: auth.Destroy},
		{endpoint: "metadata", capability: canRead, verbs: auth.History},
		{endpoint: "metadata", capability: canList, verbs: auth.List},

		patchData,
		{endpoint: "subkeys", capability: canRead, verbs: auth.Read, minor: "reading subkeys"},
		{endpoint: "metadata", capability: canCreate, verbs: auth.Update, minor: "writing metadata"},
		{endpoint: "metadata", capability: canUpdate, verbs: auth.Update, minor: "writing metadata"},
		{endpoint: "metadata", capability: canPatch, verbs: auth.Update, minor: "writing metadata"},
		{endpoint: "metadata", capability: canScan, verbs: auth.List, minor: "scanning"},
		{endpoint: "detailed-metadata", capability: canList, verbs: auth.List | auth.History, minor: "listing details"},
	},
}

func (m Mount) segments() []string { return strings.Split(m.Path, "/") }

// route returns the segments in front of a secret's path.
func (m Mount) route(op operation) []string {
	if op.endpoint == "" {
		return m.segments()
	}
	return append(m.segments(), op.endpoint)
}

// assignNamespaces gives each mount its namespace below that of Vault. Like Vault, it refuses a mount inside another.
func assignNamespaces(mounts []Mount, vaultNamespace string) (placed []Mount, _ error) {
	for _, m := range mounts {
		m.Path = strings.Trim(m.Path, "/")
		m.namespace = dsv.EscapeSegment(inNamespace(vaultNamespace, m.Path))
		if _, err := dsv.ParseNamespace(m.namespace); err != nil {
			return nil, fmt.Errorf("the mount %.100q %s", m.Path, dsv.AsError(err).Detail)
		}
		for _, other := range placed {
			if strings.HasPrefix(m.Path+"/", other.Path+"/") || strings.HasPrefix(other.Path, m.Path+"/") {
				return nil, fmt.Errorf("the mounts %s and %s overlap: name each as vault secrets list shows it", other.Path, m.Path)
			}
		}
		placed = append(placed, m)
	}
	return placed, nil
}

func inNamespace(vaultNamespace, path string) string {
	vaultNamespace = strings.Trim(vaultNamespace, "/")
	if vaultNamespace == "" || vaultNamespace == "root" {
		return path
	}
	return vaultNamespace + "/" + path
}
