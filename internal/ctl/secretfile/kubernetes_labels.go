package secretfile

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// In these labels each value of a Kubernetes Secret keeps the rest of its manifest.
const (
	KubernetesType      = "dsv.kubernetes-type" // unless that is Opaque
	KubernetesName      = "dsv.kubernetes-name"
	KubernetesNamespace = "dsv.kubernetes-namespace"
	KubernetesImmutable = "dsv.kubernetes-immutable"

	KubernetesLabelPrefix      = "dsv.kubernetes-label."
	KubernetesAnnotationPrefix = "dsv.kubernetes-annotation."
)

// KubernetesEmpty stands for an empty label or annotation, since a write takes an empty label for its removal.
const KubernetesEmpty = `""`

// WithoutManifest returns labels that no longer say which Kubernetes Secret a value belongs to. Its type stays.
func WithoutManifest(labels dsv.Labels) dsv.Labels {
	rest := labels.Map()
	maps.DeleteFunc(rest, func(label, _ string) bool {
		return strings.HasPrefix(label, "dsv.kubernetes-") && label != KubernetesType
	})
	labels, _ = dsv.LabelsOf(rest) // A subset of valid labels is valid.
	return labels
}

// lastApplied is the annotation in which kubectl keeps a copy of the manifest. It writes it anew on each apply.
const lastApplied = "kubectl.kubernetes.io/last-applied-configuration"

// trueInYAML are the spellings of YAML 1.1, which Kubernetes reads.
var trueInYAML = []string{"true", "yes", "on", "y"}

// labelsOf returns the labels for the values of a Secret, and notes what they cannot keep.
func (w *walker) labelsOf(secret *yaml.Node, values []Field) dsv.Labels {
	metadata := w.child(secret, "metadata")
	kept := map[string]string{}
	for label, n := range map[string]*yaml.Node{
		KubernetesType:      w.child(secret, "type"),
		KubernetesName:      w.child(metadata, "name"),
		KubernetesNamespace: w.child(metadata, "namespace"),
	} {
		if n.Value != "" && n.ShortTag() != "!!null" {
			kept[label] = n.Value
		}
	}
	if kept[KubernetesType] == dotenv.OpaqueSecret {
		delete(kept, KubernetesType)
	}
	if slices.Contains(trueInYAML, strings.ToLower(w.child(secret, "immutable").Value)) {
		kept[KubernetesImmutable] = "true"
	}
	if _, err := dsv.LabelsOf(kept); err != nil {
		w.fail(secret, "the name, namespace or type of the Secret is too long, or has a control character: correct it")
	}
	w.keepEntries(kept, KubernetesLabelPrefix, w.child(metadata, "labels"), nil)
	w.keepEntries(kept, KubernetesAnnotationPrefix, w.child(metadata, "annotations"), values)
	for _, part := range []string{"ownerReferences", "finalizers"} {
		if n := w.child(metadata, part); len(n.Content) > 0 {
			w.Notes = append(w.Notes, fmt.Sprintf("line %d: the %s of the Secret are left out", n.Line, part))
		}
	}
	labels, _ := dsv.LabelsOf(kept) // Each was checked.
	return labels
}

// keepEntries adds the entries of an object to kept. Labels are not secret, so it leaves out an
// entry that repeats one of the values.
func (w *walker) keepEntries(kept map[string]string, prefix string, object *yaml.Node, values []Field) {
	if object.Kind != yaml.MappingNode {
		return
	}
	for _, m := range w.members(object, 0) {
		if m.name == lastApplied {
			continue
		}
		text := m.value.Value
		isRepeated := func(f Field) bool {
			value := strings.TrimSpace(f.Value)
			encoded := base64.RawStdEncoding.EncodeToString([]byte(f.Value[:min(len(f.Value), dsv.MaxLabelValue)]))
			return value != "" && (strings.Contains(text, value) || strings.Contains(text, encoded))
		}
		_, err := dsv.LabelsOf(map[string]string{prefix + m.name: text})
		isText := m.value.Kind == yaml.ScalarNode && text != KubernetesEmpty
		fits := err == nil && isText && len(kept) < dsv.MaxLabels/2 // The rest is the user's.
		if !fits || slices.ContainsFunc(values, isRepeated) {
			w.Notes = append(w.Notes, fmt.Sprintf("line %d: a label or annotation is left out, "+
				"since it does not fit into a label of DSV or repeats a secret value", m.line))
			continue
		}
		kept[prefix+m.name] = cmp.Or(text, KubernetesEmpty)
	}
}
