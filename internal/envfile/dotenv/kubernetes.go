package dotenv

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
)

// OpaqueSecret is the type of a Kubernetes Secret that names none.
const OpaqueSecret = "Opaque"

// IsKubernetes reports whether the dialect writes a Kubernetes Secret.
func (d Dialect) IsKubernetes() bool { return d.resolved().name == "k8s" }

// SecretName returns the NAME of k8s:NAME, or "".
func (d Dialect) SecretName() string { return d.name }

// Manifest is a Kubernetes Secret without its data. Each field may be empty.
type Manifest struct {
	Name, Namespace, Type string
	Labels, Annotations   map[string]string
	Immutable             bool
}

// With returns the manifest in YAML, with its data.
func (m Manifest) With(data []Variable) []byte {
	return m.write(lists.Map(data, func(v Variable) entry {
		return entry{name: v.Name, parsedValue: parsedValue{value: v.Value.Reveal()}}
	}))
}

func writeOpaqueSecret(name string, all []entry) []byte { return Manifest{Name: name}.write(all) }

func (m Manifest) write(all []entry) []byte {
	name := cmp.Or(m.Name, "env")
	head := "apiVersion: v1\nkind: Secret\nmetadata:\n  name: " + yamlScalar(name) + "\n"
	if m.Namespace != "" {
		head += "  namespace: " + yamlScalar(m.Namespace) + "\n"
	}
	head += metadataMap("labels", m.Labels) + metadataMap("annotations", m.Annotations)
	head += "type: " + yamlScalar(cmp.Or(m.Type, OpaqueSecret)) + "\n"
	if m.Immutable {
		head += "immutable: true\n"
	}
	layout := mapping{head: head + "data:\n", indent: "  ", empty: head + "data: {}\n", yaml: true, base64: true}
	return layout.write(name, all)
}

func metadataMap(title string, entries map[string]string) string {
	if len(entries) == 0 {
		return ""
	}
	text := []byte("  " + title + ":\n")
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		text = fmt.Appendf(text, "    %q: %q\n", name, entries[name]) // YAML has the escapes of Go.
	}
	return string(text)
}

// yamlScalar quotes a name or a type only if YAML could read it as something else, such as a number.
func yamlScalar(text string) string {
	first, rest := text[:1], strings.NewReplacer("-", "_", ".", "_", "/", "_").Replace(text[1:])
	if yamlString(first + rest) {
		return text
	}
	return string(appendJSON(nil, []byte(text)))
}
