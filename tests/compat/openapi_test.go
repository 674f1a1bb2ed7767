package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

// The tests of package api check that a node does what its OpenAPI document says, so it is enough to compare those.
func TestHTTPAPI(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		return httpBreaks(describeAPI(readOpenAPI(t, old)), describeAPI(readOpenAPI(t, release.Tree)))
	})
}

func TestHTTPComparisonCanFail(t *testing.T) {
	before := describeAPI(readOpenAPI(t, release.Tree))
	for _, c := range []struct {
		object, key string
		value       any // nil removes the key
		want        string
	}{
		{"paths", "/v1/ns", nil, "GET /v1/ns\n"},
		{"components/parameters/Limit", "name", "max", "GET /v1/ns query limit"},
		{"components/parameters/Limit", "required", true, "GET /v1/ns: now requires query limit"},
		{"components/parameters/Limit/schema", "maximum", 5.0, "GET /v1/ns query limit: now has a narrower maximum"},
		{"components/parameters/Consistency/schema", "enum", []any{"strict"}, "query consistency: may be local"},
		{"components/schemas/History/properties", "versions", nil, "/versions 200 application/json .versions\n"},
		{"components/schemas/History", "required", nil, "/versions 200 application/json: always has .versions"},
		{"components/schemas/Version/properties", "author", object{"type": "integer"}, ".author: now may have type integer"},
		{"components/schemas/Batch", "required", []any{"more"}, "/batch request application/json: now requires .more"},
	} {
		document := readOpenAPI(t, release.Tree)
		edited := document.at(strings.Split(c.object, "/")...)
		if c.value == nil {
			delete(edited, c.key)
		} else {
			edited[c.key] = c.value
		}
		expectBreak(t, httpBreaks(before, describeAPI(document)), c.want)
	}
}

// object is a JSON object.
type object map[string]any

func asObject(v any) object {
	if o, ok := v.(object); ok {
		return o
	}
	o, _ := v.(map[string]any)
	return o
}

// at returns the object below o at the given keys, or nil.
func (o object) at(keys ...string) object {
	for _, key := range keys {
		o = asObject(o[key])
	}
	return o
}

// list returns the value of a key as a list. A single value is a list of one.
func (o object) list(key string) []any {
	switch v := o[key].(type) {
	case nil:
		return nil
	case []any:
		return v
	default:
		return []any{v}
	}
}

func readOpenAPI(t *testing.T, r *release.Release) object {
	t.Helper()
	var text []byte
	var err error
	for _, folder := range []string{"internal/node/api/v1", "internal/server/api/v1"} { // Releases differ in it.
		text, err = os.ReadFile(filepath.Join(r.Source(t), folder, "openapi.json"))
		if !os.IsNotExist(err) {
			break
		}
	}
	must(t, err)
	var document object
	must(t, json.Unmarshal(text, &document))
	if len(document.at("paths")) == 0 {
		t.Fatalf("the OpenAPI document of %s has no routes", r.Name)
	}
	return document
}

// httpAPI is what a client can rely on. A place is a route, or a parameter, status, header or field of a route.
type httpAPI struct {
	document object
	places   facts
	promises facts                 // what a later version must keep, such as an accepted value
	demands  map[statement]bool    // what a later version must not add, such as a required field
	limits   map[statement]float64 // of requests, with lower limits negated, so that less is always narrower
}

// statement says something about a place.
type statement struct{ place, text string }

// httpBreaks returns what a client of before could stumble over in after. New places may demand anything.
func httpBreaks(before, after *httpAPI) []string {
	breaks := append(lostPlaces(before, after), before.promises.without(after.promises)...)
	for demand := range after.demands {
		if before.places[demand.place] && !before.demands[demand] {
			breaks = append(breaks, demand.place+": now "+demand.text)
		}
	}
	for limit, value := range after.limits {
		oldValue, wasLimited := before.limits[limit]
		narrower := !wasLimited || value < oldValue
		if before.places[limit.place] && narrower {
			breaks = append(breaks, limit.place+": now has a narrower "+limit.text)
		}
	}
	slices.Sort(breaks)
	return breaks
}

// lostPlaces returns the places that after lacks, without those inside of another lost place.
func lostPlaces(before, after *httpAPI) []string {
	var lost []string
	for _, place := range before.places.without(after.places) {
		inside := func(outer string) bool {
			return strings.HasPrefix(place, outer+" ") || strings.HasPrefix(place, outer+"[]")
		}
		if !slices.ContainsFunc(lost, inside) {
			lost = append(lost, place)
		}
	}
	return lost
}

func describeAPI(document object) *httpAPI {
	a := &httpAPI{
		document: document,
		places:   facts{},
		promises: facts{},
		demands:  map[statement]bool{},
		limits:   map[statement]float64{},
	}
	for path := range document.at("paths") {
		item := document.at("paths", path)
		for _, method := range []string{"get", "head", "post", "put", "patch", "delete"} {
			if item[method] != nil && !a.deprecated(item[method]) {
				a.addRoute(strings.ToUpper(method)+" "+path, item.at(method), item.list("parameters"))
			}
		}
	}
	return a
}

// resolve follows references.
func (a *httpAPI) resolve(v any) object {
	o := asObject(v)
	if ref, ok := o["$ref"].(string); ok {
		return a.resolve(a.document.at(strings.Split(ref, "/")[1:]...))
	}
	return o
}

// deprecated reports whether the document marks a route, header or field, so that a later version may drop it.
func (a *httpAPI) deprecated(v any) bool {
	return a.resolve(v)["deprecated"] == true
}

func (a *httpAPI) addRoute(route string, operation object, sharedParameters []any) {
	a.places[route] = true
	for _, v := range slices.Concat(sharedParameters, operation.list("parameters")) {
		parameter := a.resolve(v)
		name := fmt.Sprint(parameter["in"], " ", parameter["name"])
		a.addSchema(route+" "+name, parameter["schema"], true)
		if parameter["required"] == true {
			a.demands[statement{route, "requires " + name}] = true
		}
	}
	body := a.resolve(operation["requestBody"])
	a.addContent(route+" request", body, true)
	if body["required"] == true {
		a.demands[statement{route, "requires a body"}] = true
	}
	for status, v := range operation.at("responses") {
		place := route + " " + status
		response := a.resolve(v)
		a.places[place] = true
		if !strings.HasPrefix(route, "HEAD ") { // No answer to HEAD had a body, whatever its document said.
			a.addContent(place, response, false)
		}
		for name, header := range response.at("headers") {
			if !a.deprecated(header) {
				a.addSchema(place+" header "+name, a.resolve(header)["schema"], false)
			}
		}
	}
}

func (a *httpAPI) addContent(place string, body object, request bool) {
	for mediaType := range body.at("content") {
		a.addSchema(place+" "+mediaType, body.at("content", mediaType)["schema"], request)
	}
}

// addSchema adds a place and all fields below it. The alternatives of a schema all describe the same place.
func (a *httpAPI) addSchema(place string, v any, request bool) {
	a.places[place] = true
	schema := a.resolve(v)
	for _, value := range slices.Concat(schema.list("enum"), schema.list("const")) {
		a.promises[fmt.Sprint(place, ": may be ", value)] = true
	}
	if request {
		a.addRequestRules(place, schema)
	} else {
		a.addResponseRules(place, schema)
	}
	for name, field := range schema.at("properties") {
		if !a.deprecated(field) {
			a.addSchema(place+" ."+name, field, request)
		}
	}
	if schema["items"] != nil {
		a.addSchema(place+"[]", schema["items"], request)
	}
	for _, alternative := range slices.Concat(schema.list("oneOf"), schema.list("anyOf"), schema.list("allOf")) {
		a.addSchema(place, alternative, request)
	}
}

// addRequestRules records what a node accepts. That may only grow.
func (a *httpAPI) addRequestRules(place string, schema object) {
	for _, name := range schema.list("type") {
		a.promises[fmt.Sprint(place, ": may have type ", name)] = true
	}
	for _, name := range schema.list("required") {
		a.demands[statement{place, fmt.Sprint("requires .", name)}] = true
	}
	signs := map[string]float64{"maximum": 1, "maxLength": 1, "maxItems": 1, "minimum": -1, "minLength": -1, "minItems": -1}
	for keyword, sign := range signs {
		if value, ok := schema[keyword].(float64); ok {
			a.limits[statement{place, keyword}] = sign * value
		}
	}
}

// addResponseRules records what a node sends. A field must keep its type, and stay present if it always was.
func (a *httpAPI) addResponseRules(place string, schema object) {
	for _, name := range schema.list("type") {
		a.demands[statement{place, fmt.Sprint("may have type ", name)}] = true
	}
	for _, name := range schema.list("required") {
		if !a.deprecated(schema.at("properties", fmt.Sprint(name))) {
			a.promises[fmt.Sprint(place, ": always has .", name)] = true
		}
	}
}
