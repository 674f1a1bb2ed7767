package v1_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/apitest"
)

var update = flag.Bool("update", false, "write docs/reference/api.md")

// TestReference holds docs/reference/api.md to the OpenAPI document, from which it is made.
func TestReference(t *testing.T) {
	const file = "../../../../docs/reference/api.md"
	want := fetchDoc(t, apitest.Serve(t, nil)).markdown()
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("docs/reference/api.md is not what openapi.json says: run make generate (%v)", err)
	}
}

func object(v any) map[string]any {
	m, _ := v.(map[string]any)
	return m
}

func sorted(v any) []string { return slices.Sorted(maps.Keys(object(v))) }

func cell(v any) string {
	s, _ := v.(string)
	return strings.ReplaceAll(s, "|", `\|`)
}

// typeOf names a schema.
func typeOf(v any) string {
	s := object(v)
	var words []string
	switch {
	case s["$ref"] != nil:
		name := path.Base(s["$ref"].(string))
		return "[" + name + "](#" + strings.ToLower(name) + ")"
	case s["enum"] != nil:
		for _, e := range list(s["enum"]) {
			words = append(words, fmt.Sprintf("`%v`", e))
		}
	case s["items"] != nil:
		return "list of " + typeOf(s["items"])
	case s["type"] == nil:
		for _, one := range append(list(s["oneOf"]), list(s["anyOf"])...) {
			words = append(words, typeOf(one))
		}
	case s["format"] == "date-time":
		return "a time in RFC 3339"
	case s["format"] == "binary":
		return cell(s["description"])
	case s["pattern"] != nil:
		return "`" + cell(s["pattern"]) + "`"
	default:
		return fmt.Sprint(s["type"])
	}
	return strings.Join(words, " or ")
}

func (d doc) markdown() string {
	var b strings.Builder
	say := func(format string, list ...any) { fmt.Fprintf(&b, format+"\n", list...) }
	bodies := func(title string, holder map[string]any) {
		for _, media := range sorted(holder["content"]) {
			c := object(object(holder["content"])[media])
			say("\n%s `%s`: %s", title, media, typeOf(c["schema"]))
			example := c["example"]
			if all := sorted(c["examples"]); len(all) > 0 {
				example = object(object(c["examples"])[all[0]])["value"]
			}
			if text, ok := example.(string); ok {
				say("\n```\n%s\n```", strings.TrimSpace(text))
			} else if text, _ := json.Marshal(example); example != nil && len(text) < 600 {
				say("\n```json\n%s\n```", text)
			}
		}
	}
	say("# HTTP API\n\n`make generate` makes this page from the OpenAPI document, which each node serves at `/v1/openapi.json`.")
	say("Send a token as `Authorization: Bearer TOKEN`. The [guide](../guide/http.md) has examples.\n\n%s", object(d.at("info"))["description"])
	for _, p := range sorted(d["paths"]) {
		for _, method := range sorted(d.at("paths", p)) {
			op := object(d.at("paths", p, method))
			say("\n## %s `%s`\n\n%s", strings.ToUpper(method), p, strings.TrimSpace(cell(op["summary"])+". "+cell(op["description"])))
			say("\n| parameter | in | is | |\n|---|---|---|---|")
			for _, x := range list(op["parameters"]) {
				q := d.deref(x)
				say("| `%s` | %s | %s | %s |", q["name"], q["in"], typeOf(q["schema"]), cell(q["description"]))
			}
			bodies("Body", object(op["requestBody"]))
			var errors []string
			for _, status := range sorted(op["responses"]) {
				if r := object(object(op["responses"])[status]); r["$ref"] != nil {
					errors = append(errors, status)
				} else {
					say("\n**%s**: %s", status, r["description"])
					bodies("As", r)
				}
			}
			if errors != nil {
				say("\n[Errors](#errors): %s", strings.Join(errors, ", "))
			}
		}
	}
	say("\n## Errors\n\nEach is a [Problem](#problem). %s\n\n| status | |\n|---|---|", d.at("components", "responses", "HeadError", "description"))
	for _, name := range sorted(d.at("components", "responses")) {
		if status, ok := strings.CutPrefix(name, "E"); ok {
			say("| %s | %s |", status, cell(object(d.at("components", "responses", name))["description"]))
		}
	}
	say("\n## Headers of answers\n\n| header | |\n|---|---|")
	for _, name := range sorted(d.at("components", "headers")) {
		say("| `%s` | %s |", name, cell(object(d.at("components", "headers", name))["description"]))
	}
	say("\n## Types")
	for _, name := range sorted(d.at("components", "schemas")) {
		s := object(d.at("components", "schemas", name))
		say("\n### %s\n\n%s", name, strings.TrimSpace(typeOf(s)+". "+cell(s["description"])))
		if s["properties"] != nil {
			say("\n| field | always | is | |\n|---|---|---|---|")
		}
		for _, f := range fieldsOf(s, "") {
			say("| `%s` | %s | %s | %s |", f.name, map[bool]string{true: "yes"}[f.required], typeOf(f.schema), cell(f.schema["description"]))
		}
	}
	return b.String()
}

// field is a row in the table of a type.
type field struct {
	name     string
	required bool
	schema   map[string]any
}

// fieldsOf lists the fields of a schema, and those of the objects in it that have no name of their own.
func fieldsOf(schema map[string]any, prefix string) (fields []field) {
	for _, name := range sorted(schema["properties"]) {
		inner := object(object(schema["properties"])[name])
		fields = append(fields, field{prefix + name, slices.Contains(list(schema["required"]), any(name)), inner})
		fields = append(fields, fieldsOf(inner, prefix+name+".")...)
		fields = append(fields, fieldsOf(object(inner["items"]), prefix+name+"[].")...)
	}
	return fields
}

func TestEveryBodyIsDescribed(t *testing.T) {
	d := fetchDoc(t, apitest.Serve(t, nil))
	d.operations(func(method, route string, op map[string]any) {
		d.contents(object(op["requestBody"]), func(_ string, schema any, _ []any) {
			if d.deref(schema)["description"] == nil {
				t.Errorf("%s %s: the body has no description", method, route)
			}
			d.checkDescribed(t, method+" "+route, schema)
		})
	})
}

// checkDescribed fails for each field in a schema that the reference would not show or not explain.
func (d doc) checkDescribed(t *testing.T, at string, schema any) {
	s := d.deref(schema)
	for _, alternative := range list(s["oneOf"]) {
		if object(alternative)["properties"] != nil {
			t.Errorf("%s: an alternative needs a name in components/schemas", at)
		}
		d.checkDescribed(t, at, alternative)
	}
	if s["items"] != nil {
		d.checkDescribed(t, at, s["items"])
	}
	for name, inner := range object(s["properties"]) {
		if object(inner)["description"] == nil {
			t.Errorf("%s: %s has no description", at, name)
		}
		d.checkDescribed(t, at+" "+name, inner)
	}
}
