package secretfile

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
)

// child returns the value of a name in an object, or an empty node.
func (w *walker) child(object *yaml.Node, name string) *yaml.Node {
	if object.Kind == yaml.MappingNode {
		for _, m := range w.members(object, 0) {
			if m.name == name {
				return m.value
			}
		}
	}
	return &yaml.Node{}
}

// isManifest reports whether a document is an object of Kubernetes.
func (w *walker) isManifest(root *yaml.Node) bool {
	kind := w.child(root, "kind").Value
	if kind == "" || w.child(root, "apiVersion").Value == "" {
		return false
	}
	return kind == "Secret" || strings.HasSuffix(kind, "List") || w.child(root, "metadata").Kind == yaml.MappingNode
}

// manifests reads the Secrets among the documents. If there are several, the fields of each lie under its name.
func (w *walker) manifests(roots []*yaml.Node) {
	var secrets []*yaml.Node
	for _, root := range roots {
		objects := []*yaml.Node{root}
		itemKind, isList := strings.CutSuffix(w.child(root, "kind").Value, "List")
		if isList {
			objects = w.child(root, "items").Content
		}
		for _, object := range objects {
			switch cmp.Or(w.child(object, "kind").Value, itemKind) {
			case "Secret":
				secrets = append(secrets, object)
			case "SealedSecret":
				w.fail(object, "a SealedSecret is encrypted: import what kubectl get secret NAME -o yaml prints")
			default:
				w.Notes = append(w.Notes, fmt.Sprintf("line %d: an object that is not a Kubernetes Secret is left out", object.Line))
			}
		}
	}
	if len(secrets) == 0 {
		w.fail(roots[0], "this Kubernetes manifest has no Secret: import what kubectl get secret NAME -o yaml prints")
	}
	if len(secrets) == 1 {
		w.secret(secrets[0], nil)
		return
	}
	w.Notes = append(w.Notes, "each Secret becomes a sub-namespace with the same name")
	seen := map[string]bool{"": true}
	for _, secret := range secrets {
		name := w.child(w.child(secret, "metadata"), "name").Value
		if seen[name] {
			w.fail(secret, "a Secret has no name, or the same name as another: import one Kubernetes namespace at a time")
		}
		seen[name] = true
		w.err = cmp.Or(w.err, checkPath(secret.Line, []string{name}))
		w.secret(secret, []string{name})
	}
}

// secret reads one Secret. As in Kubernetes, stringData wins over data.
func (w *walker) secret(secret *yaml.Node, path []string) {
	first := len(w.Fields)
	seen := map[string]bool{}
	for _, part := range []string{"stringData", "data"} {
		values := w.child(secret, part)
		if values.ShortTag() == "!!null" {
			continue
		}
		for _, m := range w.members(values, 0) {
			if seen[m.name] {
				continue
			}
			seen[m.name] = true
			m.name = dsv.EscapeKey(m.name) // It may begin with a dot, like .dockerconfigjson.
			f := m.field(path)
			if part == "data" && f.Fault == "" {
				f.decodeBase64("is not base64, as data in a Kubernetes Secret must be: put plain text under stringData")
			}
			w.Fields = append(w.Fields, f)
		}
	}
	labels := w.labelsOf(secret, w.Fields[first:])
	for i := range w.Fields[first:] {
		w.Fields[first+i].Attributes.Labels = labels
	}
}

func (f *Field) decodeBase64(fault string) {
	value, err := base64.StdEncoding.DecodeString(f.Value)
	if err != nil {
		f.Fault = fault
		return
	}
	f.Value = string(value)
}
