package compat

import (
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/compat/release"
)

func TestConfigurationKeys(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		return refusedKeys(t, oneKeyFiles(t, old, "config.Config"), readConfiguration)
	})
}

func TestTopologyKeys(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		return refusedKeys(t, oneKeyFiles(t, old, "setup.Topology"), readTopology)
	})
}

// This test compares the keys that the sources declare for the files that users write for dsvctl.
func TestDsvctlKeys(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		return dsvctlKeys(t, old).without(dsvctlKeys(t, release.Tree))
	})
}

const variablePattern = `(DSV|SPIKE|SPIFFE)_[A-Z_]+`

func TestEnvironmentVariables(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		variables := literals(t, old, variablePattern)
		delete(variables, "DSV_CERT") // The manual of 0.6 marks these two as deprecated.
		delete(variables, "DSV_KEY")
		return variables.without(literals(t, release.Tree, variablePattern))
	})
}

func TestKeyComparisonCanFail(t *testing.T) {
	files := []string{"{api: {gone: 1}}", "{members: [{gone: text}]}", "{api: {drain: true}}"}
	breaks := refusedKeys(t, files, readConfiguration)
	expectBreak(t, breaks, "api.gone: is not a known key")
	expectBreak(t, breaks, "members[0].gone: is not a known key")
	expectBreak(t, breaks, "api.drain: must be a duration")

	breaks = refusedKeys(t, []string{"{gone: 1}", "{nodes: text}"}, readTopology)
	expectBreak(t, breaks, "gone: is not a known key")
	expectBreak(t, breaks, "nodes: must be a list")
}

func readConfiguration(path string) error {
	_, err := config.Load(path, nil)
	return err
}

func readTopology(path string) error {
	_, err := setup.LoadTopology(path)
	return err
}

// keyFault matches the faults of a key or its type, and not those of a sample value that breaks some other rule.
var keyFault = regexp.MustCompile(`^(is not a known key|must be (text|true or false|a (size|duration|number|whole number|list|block)))`)

// refusedKeys returns the faults of the given files that say that a key is unknown or has another type. Each file
// has other faults too, because it lacks the required keys.
func refusedKeys(t *testing.T, files []string, read func(path string) error) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.yaml")
	var breaks []string
	for _, text := range files {
		must(t, os.WriteFile(path, []byte(text), 0o600))
		err := read(path)
		if err == nil || len(dsv.AsError(err).Faults) == 0 {
			t.Fatalf("%s gives no list of faults: %v", text, err)
		}
		for _, fault := range dsv.AsError(err).Faults {
			if keyFault.MatchString(fault.Detail) {
				breaks = append(breaks, fault.Name+": "+fault.Detail)
			}
		}
	}
	return breaks
}

// oneKeyFiles returns a YAML text for each key of a release's file, which sets only that key, to a value of its
// type. root is the file's Go type.
func oneKeyFiles(t *testing.T, r *release.Release, root string) []string {
	t.Helper()
	files := sampleValues(t, structTypes(t, r), "", root)
	if len(files) < 10 {
		t.Fatalf("the type %s of %s was not understood: %q", root, r.Name, files)
	}
	return files
}

// scalarSamples has a YAML value for each Go type that is neither a struct nor a slice, by its unqualified name.
var scalarSamples = map[string]string{
	"string":   "text",
	"NodeID":   "text",
	"int":      "1",
	"float64":  "0.5",
	"bool":     "true",
	"Duration": "1s",
	"Size":     "1MiB",
	"Zones":    "{a: [text]}",
}

// sampleValues returns YAML values of a type as package pkg spells it: one value for each key below the type.
func sampleValues(t *testing.T, structs map[string]*ast.StructType, pkg, typeName string) []string {
	t.Helper()
	var values []string
	if element, ok := strings.CutPrefix(typeName, "[]"); ok {
		for _, value := range sampleValues(t, structs, pkg, element) {
			values = append(values, "["+value+"]")
		}
		return values
	}
	if qualifier, name, ok := strings.Cut(typeName, "."); ok {
		return sampleValues(t, structs, qualifier, name)
	}
	if value, ok := scalarSamples[typeName]; ok {
		return []string{value}
	}
	block := structs[pkg+"."+typeName]
	if block == nil {
		t.Fatalf("add a value of type %s.%s to scalarSamples", pkg, typeName)
	}
	for _, field := range block.Fields.List {
		key := yamlKey(field)
		if key == "" {
			continue
		}
		for _, value := range sampleValues(t, structs, pkg, types.ExprString(field.Type)) {
			values = append(values, fmt.Sprintf("{%s: %s}", key, value))
		}
	}
	return values
}

// yamlKey returns the key in the tag of a field, or "" if it has none or is deprecated.
func yamlKey(field *ast.Field) string {
	if field.Tag == nil {
		return ""
	}
	tag := reflect.StructTag(strings.Trim(field.Tag.Value, "`"))
	if tag.Get("deprecated") != "" {
		return ""
	}
	key, _, _ := strings.Cut(tag.Get("yaml"), ",")
	return strings.TrimPrefix(key, "-")
}

// dsvctlFiles says which file the YAML keys of a package belong to.
var dsvctlFiles = map[string]string{
	"cmdutil":    "settings",
	"contexts":   "contexts",
	"project":    "project",
	"policyfile": "access",
	"rotate":     "rotation",
	"target":     "rotation",
	"command":    "rotation",
	"mysql":      "rotation",
	"postgres":   "rotation",
	"redis":      "rotation",
}

// dsvctlKeys returns the YAML keys that a release declares for dsvctlFiles.
func dsvctlKeys(t *testing.T, r *release.Release) facts {
	t.Helper()
	keys := facts{}
	for name, block := range structTypes(t, r) {
		pkg, _, _ := strings.Cut(name, ".")
		file := dsvctlFiles[pkg]
		for _, field := range block.Fields.List {
			if file != "" && yamlKey(field) != "" {
				keys[file+" file: "+yamlKey(field)] = true
			}
		}
	}
	if len(keys) == 0 {
		t.Fatalf("the keys of dsvctl's file were not found in %s", r.Name)
	}
	return keys
}
