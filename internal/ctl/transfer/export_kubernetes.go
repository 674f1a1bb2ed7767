package transfer

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// kubernetesKey matches the keys that a Secret can have, which do not begin with two dots.
var kubernetesKey = lazy.Regexp(`^\.?[\w-][\w.-]{0,251}$`)

// EncodeKubernetes returns the secrets as one Kubernetes Secret, as an import has found it. If name is neither
// "" nor the name that it had, the result is another Secret, which has only the keys and the type of that one.
func (all Secrets) EncodeKubernetes(name string, attrs map[string]Attributes, note output.NoteFunc) ([]byte, error) {
	var data []dotenv.Variable
	var faults []dsv.Fault
	found := labelValues{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		key := dsv.Unescape(name)
		if !kubernetesKey().MatchString(key) {
			faults = append(faults, dsv.Fault{Name: name, Code: dsv.CodeInvalid, Detail: "cannot be a key of a Kubernetes Secret"})
		}
		found.add(attrs[name].Labels)
		data = append(data, dotenv.Variable{Name: key, Value: all[name]})
	}
	if len(faults) > 0 {
		return nil, exportRefusal(faults)
	}
	manifest, err := found.manifest(name, note)
	if err != nil {
		return nil, err
	}
	return manifest.With(data), nil
}

// labelValues has the different values of each label among several secrets.
type labelValues map[string][]string

func (found labelValues) add(labels dsv.Labels) {
	for label, value := range labels.All() {
		if !slices.Contains(found[label], value) {
			found[label] = append(found[label], value)
		}
	}
}

func (found labelValues) manifest(name string, note output.NoteFunc) (m dotenv.Manifest, err error) {
	if m.Type, err = found.only(secretfile.KubernetesType, "types"); err != nil {
		return m, err
	}
	if name != "" && !slices.Contains(found[secretfile.KubernetesName], name) {
		m.Name = name
		return m, nil
	}
	if m.Name = name; name == "" {
		if m.Name, err = found.only(secretfile.KubernetesName, "names"); err != nil {
			return m, err
		}
	}
	m.Immutable = slices.Contains(found[secretfile.KubernetesImmutable], "true")
	m.Labels = found.below(secretfile.KubernetesLabelPrefix, note)
	m.Annotations = found.below(secretfile.KubernetesAnnotationPrefix, note)
	m.Namespace, err = found.only(secretfile.KubernetesNamespace, "namespaces")
	return m, err
}

// only returns the value of a label, or "". It fails if there are several, which plural names.
func (found labelValues) only(label, plural string) (string, error) {
	values := strings.Join(slices.Sorted(slices.Values(found[label])), " and ")
	if len(found[label]) > 1 {
		return "", dsv.Invalid("", "the secrets come from Kubernetes Secrets of the "+plural+" "+values+
			", so nothing was exported. Choose those of one with --only or --except, or correct their label "+label)
	}
	return values, nil
}

// below returns the labels that have a prefix, without it.
func (found labelValues) below(prefix string, note output.NoteFunc) map[string]string {
	entries := map[string]string{}
	for _, label := range slices.Sorted(maps.Keys(found)) {
		switch name, ok := strings.CutPrefix(label, prefix); {
		case ok && len(found[label]) > 1:
			note("note: the secrets differ in their label %s, so the Secret does not get it", label)
		case ok && found[label][0] == secretfile.KubernetesEmpty:
			entries[name] = ""
		case ok:
			entries[name] = found[label][0]
		}
	}
	return entries
}
