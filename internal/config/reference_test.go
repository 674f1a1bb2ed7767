package config

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

var update = flag.Bool("update", false, "write the generated tables into docs/reference/configuration.md")

const (
	referencePage = "../../docs/reference/configuration.md"
	begin         = "<!-- reference: begin (made by `make generate`) -->\n"
	end           = "<!-- reference: end -->"
)

// TestReference checks that the manual lists every key of Config with its default, its environment variable and
// its comment.
func TestReference(t *testing.T) {
	b, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	text := string(b)
	i := strings.Index(text, begin)
	j := strings.Index(text, end)
	if i < 0 || j < i {
		t.Fatalf("%s has no place for the reference", referencePage)
	}
	want := text[:i+len(begin)] + reference(t) + text[j:]
	if want == text {
		return
	}
	if !*update {
		t.Fatalf("the reference in %s is not what Config says: run make generate", referencePage)
	}
	if err := os.WriteFile(referencePage, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// reference returns the Markdown tables of the current and the deprecated keys.
func reference(t *testing.T) string {
	comments := fieldComments(t)
	env := map[string]string{}
	for _, o := range overrides {
		env[o.Key] = o.Env
	}
	var current, deprecated strings.Builder
	visitKeys(reflect.ValueOf(Default()), "", func(path string, owner reflect.Type, k yamlfile.Key, v reflect.Value) {
		doc := comments[owner.Name()+"."+k.Field.Name]
		if doc == "" {
			t.Errorf("%s.%s has no comment", owner.Name(), k.Field.Name)
		}
		if k.Deprecated {
			fmt.Fprintf(&deprecated, "| `%s` | %s |\n", path, doc)
			return
		}
		defaultValue := ""
		if !v.IsZero() {
			defaultValue = fmt.Sprintf("`%v`", v.Interface())
		}
		if env[path] != "" {
			doc += " Overridden by `" + env[path] + "`."
		}
		fmt.Fprintf(&current, "| `%s` | %s | %s |\n", path, defaultValue, doc)
	})
	return "\n| key | default | what it is |\n|---|---|---|\n" + current.String() +
		"\n### Keys without effect\n\nA node warns of these keys, and starts.\n" +
		"\n| key | why |\n|---|---|\n" + deprecated.String() + "\n"
}

// visitKeys visits every key below v that is not a block or a list of blocks.
func visitKeys(v reflect.Value, path string, visit func(path string, owner reflect.Type, k yamlfile.Key, v reflect.Value)) {
	for _, k := range yamlfile.KeysOf(v.Type()) {
		keyPath := strings.TrimPrefix(path+"."+k.Name, ".")
		value := v.FieldByIndex(k.Field.Index)
		switch {
		case value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Struct:
			visitKeys(reflect.Zero(value.Type().Elem()), keyPath+"[]", visit)
		case value.Kind() == reflect.Struct:
			visitKeys(value, keyPath, visit)
		default:
			visit(keyPath, v.Type(), k, value)
		}
	}
}

// fieldComments returns the comment of each struct field on one line, by "Type.Field".
func fieldComments(t *testing.T) map[string]string {
	out := map[string]string{}
	for _, file := range []string{"config.go", "kafka_login.go", "traces.go", "store.go", "audit.go", "console.go", "../keys/identity/identity.go", "../../requests.go", "../../dsv.go"} {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		addComments(out, f)
	}
	return out
}

func addComments(out map[string]string, f *ast.File) {
	ast.Inspect(f, func(n ast.Node) bool {
		spec, ok := n.(*ast.TypeSpec)
		if !ok {
			return true
		}
		s, ok := spec.Type.(*ast.StructType)
		if !ok {
			return true
		}
		for _, field := range s.Fields.List {
			doc := strings.Join(strings.Fields(field.Doc.Text()+field.Comment.Text()), " ")
			for _, name := range field.Names {
				out[spec.Name.Name+"."+name.Name] = strings.ReplaceAll(doc, "|", "\\|")
			}
		}
		return true
	})
}

// TestExamplesInDocs checks that every node configuration in the manual is valid.
func TestExamplesInDocs(t *testing.T) {
	found := 0
	for _, file := range configtest.ManualPages(t) {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(b), -1) {
			var shape map[string]yaml.Node
			if err := yaml.Unmarshal([]byte(m[1]), &shape); err != nil {
				t.Errorf("%s: %v\n%s", file, err, m[1])
				continue
			}
			if _, whole := shape["members"]; !whole {
				continue
			}
			found++
			if _, err := Parse([]byte(m[1]), "/etc/dsv", nil); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	if found == 0 {
		t.Error("no example found: the test looks in the wrong place")
	}
}
