package dotenv

import (
	"cmp"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
)

// OpaqueSecret is the type of a Kubernetes Secret that names none.
const OpaqueSecret = "Opaque"

// IsKubernetes reports whether the dialect writes a Kubernetes Secret.
func (d Dialect) IsKubernetes() bool { return d.resolved().name == "k8s" }

// Secret returns the manifest of a Kubernetes Secret of any type. The dialect gives it its name.
func (d Dialect) Secret(secretType string, data []Variable) []byte {
	all := lists.Map(data, func(v Variable) entry {
		return entry{name: v.Name, parsedValue: parsedValue{value: v.Value.Reveal()}}
	})
	return writeSecret(d.name, cmp.Or(secretType, OpaqueSecret), all)
}

func writeOpaqueSecret(name string, all []entry) []byte { return writeSecret(name, OpaqueSecret, all) }

func writeSecret(name, secretType string, all []entry) []byte {
	head := "apiVersion: v1\nkind: Secret\nmetadata:\n  name: " + yamlScalar(name) + "\ntype: " + yamlScalar(secretType) + "\n"
	layout := mapping{head: head + "data:\n", indent: "  ", empty: head + "data: {}\n", yaml: true, base64: true}
	return layout.write(name, all)
}

// yamlScalar quotes a name or a type only if YAML could read it as something else, such as a number.
func yamlScalar(text string) string {
	first, rest := text[:1], strings.NewReplacer("-", "_", ".", "_", "/", "_").Replace(text[1:])
	if yamlString(first + rest) {
		return text
	}
	return string(appendJSON(nil, []byte(text)))
}
