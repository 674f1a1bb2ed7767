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

	"github.com/dsvault/dsv/internal/base/lists"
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

func linkToType(name string) string { return "[" + name + "](#" + strings.ToLower(name) + ")" }

// typeOf names a schema.
func typeOf(v any) string {
	s := object(v)
	var words []string
	switch {
	case s["$ref"] != nil:
		return linkToType(path.Base(s["$ref"].(string)))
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

// page is the reference while it is being written.
type page struct {
	strings.Builder
	doc doc
}

func (p *page) say(format string, list ...any) { fmt.Fprintf(p, format+"\n", list...) }

func (d doc) markdown() string {
	p := &page{doc: d}
	p.say("# HTTP API\n\n`make generate` makes this page from the OpenAPI document, which each node serves at `/v1/openapi.json`.")
	p.say("Send a token as `Authorization: Bearer TOKEN`. The [guide](../guide/http.md) has examples.\n\n%s", object(d.at("info"))["description"])
	p.say("\n## Shared parameters\n\nThese mean the same for each route that refers to this table. " +
		"All routes but the probes and the OpenAPI document take `X-Request-ID`.\n" +
		"A route with `{ns}` also takes `X-DSV-Namespace`.")
	p.parameters(lists.Map(sharedParameters, func(name string) map[string]any { return object(d.at("components", "parameters", name)) }))
	for _, route := range sorted(d["paths"]) {
		for _, method := range sorted(d.at("paths", route)) {
			p.operation(method, route)
		}
	}
	p.say("\n## Errors\n\nAny route can answer with %s, and each lists its other errors.", strings.Join(commonErrors, ", "))
	p.say("An error is a [Problem](#problem). %s\n\n| status | example |\n|---|---|", d.at("components", "responses", "HeadError", "description"))
	for _, name := range sorted(d.at("components", "responses")) {
		if status, ok := strings.CutPrefix(name, "E"); ok {
			p.say("| %s | %s |", status, cell(object(d.at("components", "responses", name))["description"]))
		}
	}
	p.say("\n## Headers of answers\n\n| header | |\n|---|---|")
	for _, name := range sorted(d.at("components", "headers")) {
		p.say("| `%s` | %s |", name, cell(object(d.at("components", "headers", name))["description"]))
	}
	p.types()
	return p.String()
}

var (
	// impliedParameters are those that a reader can tell from the path, so no route lists them.
	impliedParameters = []string{"Namespace", "Key", "NamespaceHeader", "RequestID"}
	// sharedParameters are described once, and the routes only name them.
	sharedParameters = slices.Concat(impliedParameters, []string{
		"IdempotencyKey", "RequestedAt", "IfMatch", "Consistency", "MinPosition", "Inherits", "Below", "Only", "Pinned", "Label", "ExpiresBy",
	})
	commonErrors = []string{"400", "401", "403", "429", "500", "503"}
)

func (p *page) operation(method, route string) {
	op := object(p.doc.at("paths", route, method))
	p.say("\n## %s `%s`\n\n%s", strings.ToUpper(method), route, strings.TrimSpace(cell(op["summary"])+". "+cell(op["description"])))
	var own []map[string]any
	var shared, errors []string
	for _, parameter := range list(op["parameters"]) {
		switch name := path.Base(cell(object(parameter)["$ref"])); {
		case slices.Contains(impliedParameters, name):
		case slices.Contains(sharedParameters, name):
			shared = append(shared, fmt.Sprintf("`%s`", p.doc.deref(parameter)["name"]))
		default:
			own = append(own, p.doc.deref(parameter))
		}
	}
	p.parameters(own)
	if shared != nil {
		p.say("\n[Shared parameters](#shared-parameters): %s", strings.Join(shared, ", "))
	}
	p.bodies("Body", object(op["requestBody"]))
	for _, status := range sorted(op["responses"]) {
		if r := object(object(op["responses"])[status]); r["$ref"] == nil {
			p.say("\n**%s**: %s", status, r["description"])
			p.bodies("As", r)
		} else if !slices.Contains(commonErrors, status) {
			errors = append(errors, status)
		}
	}
	if errors != nil {
		p.say("\n[Errors](#errors): %s", strings.Join(errors, ", "))
	}
}

func (p *page) parameters(all []map[string]any) {
	if len(all) > 0 {
		p.say("\n| parameter | in | is | |\n|---|---|---|---|")
	}
	for _, q := range all {
		p.say("| `%s` | %s | %s | %s |", q["name"], q["in"], typeOf(q["schema"]), cell(q["description"]))
	}
}

// bodies writes the type and an example for each media type of a request or a response.
func (p *page) bodies(title string, holder map[string]any) {
	for _, media := range sorted(holder["content"]) {
		c := object(object(holder["content"])[media])
		p.say("\n%s `%s`: %s", title, media, typeOf(c["schema"]))
		example := c["example"]
		if all := sorted(c["examples"]); len(all) > 0 {
			example = object(object(c["examples"])[all[0]])["value"]
		}
		if text, ok := example.(string); ok {
			p.say("\n```\n%s\n```", strings.TrimSpace(text))
		} else if text, _ := json.Marshal(example); example != nil && len(text) < 600 {
			p.say("\n```json\n%s\n```", text)
		}
	}
}

// types writes each schema. A long description that several fields share stands only at the first of them.
func (p *page) types() {
	const longDescription = 80
	firstType := map[[2]string]string{} // by the name and the description of a field
	p.say("\n## Types\n\nA field in bold is always present.")
	for _, name := range sorted(p.doc.at("components", "schemas")) {
		s := object(p.doc.at("components", "schemas", name))
		p.say("\n### %s", name)
		if s["properties"] == nil {
			p.say("\n%s", strings.TrimSpace(typeOf(s)+". "+cell(s["description"])))
			continue
		}
		if s["description"] != nil {
			p.say("\n%s", cell(s["description"]))
		}
		p.say("\n| field | is | |\n|---|---|---|")
		for _, f := range fieldsOf(s, "") {
			description := cell(f.schema["description"])
			if first, ok := firstType[[2]string{f.name, description}]; ok {
				description = "as in " + linkToType(first)
			} else if len(description) > longDescription {
				firstType[[2]string{f.name, description}] = name
			}
			label := "`" + f.name + "`"
			if f.required {
				label = "**" + label + "**"
			}
			p.say("| %s | %s | %s |", label, typeOf(f.schema), description)
		}
	}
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
