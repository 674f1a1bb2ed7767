package secretfile

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Aliases can make a small file stand for a huge one. So a walk has a budget, in which a field costs
// fieldCost beside its bytes.
const (
	fieldCost   = 64
	aliasBudget = 16 << 20
)

// walker collects the fields of JSON and YAML documents.
type walker struct {
	Content
	format Format
	budget int
	err    error // the first; it ends the walk
}

// readDocuments reads the documents of a file of size bytes.
func readDocuments(roots []*yaml.Node, size int, format Format) (Content, error) {
	w := &walker{format: format, budget: aliasBudget + min(size*fieldCost/2, 2*MaxSize)}
	isPlain := format == format.Syntax()+plainSuffix
	switch outputs := toolOutputsOf(roots); {
	case !isPlain && outputs != nil:
		w.readToolOutputs(outputs, plainAdvice(roots, format.Syntax()))
	case !isPlain && slices.ContainsFunc(roots, w.isManifest):
		w.manifests(roots)
	default:
		for _, root := range roots {
			w.object(root, nil)
		}
	}
	if w.err != nil {
		return Content{}, w.err
	}
	return w.Content, nil
}

// plainAdvice returns a sentence that names the other reading of a tool's answer, or "" if the file has none.
func plainAdvice(roots []*yaml.Node, format Format) string {
	if len(roots) > 1 && format == JSON || roots[0].Kind != yaml.MappingNode {
		return ""
	}
	return ". If the file is your own, --format " + string(format+plainSuffix) + " takes each of its values"
}

func (w *walker) fail(n *yaml.Node, cause string) {
	w.err = cmp.Or(w.err, error(&Error{n.Line, cause}))
}

// member is a name with its value, which is no alias.
type member struct {
	name  string
	line  int
	value *yaml.Node
}

// members lists what an object has: its own members, and then those of its merge keys that it lacks.
func (w *walker) members(object *yaml.Node, depth int) (all []member) {
	w.budget -= fieldCost
	switch {
	case object.Kind == yaml.SequenceNode:
		w.fail(object, "an object of names and values is expected, but this is a list in an unknown form: "+
			"convert it to an object, as jq 'map({(.name): .value}) | add' does")
	case object.Kind != yaml.MappingNode:
		w.fail(object, "an object of names and values is expected, not a single value: store that with dsvctl secret put KEY @FILE")
	case depth > maxDepth:
		w.fail(object, tooDeep)
	}
	if w.err != nil {
		return nil
	}
	seen := map[string]bool{}
	var merged []*yaml.Node
	for pair := range slices.Chunk(object.Content, 2) {
		key, value := cmp.Or(pair[0].Alias, pair[0]), cmp.Or(pair[1].Alias, pair[1])
		w.budget -= fieldCost + len(key.Value) + len(value.Value)
		switch {
		case key.Kind != yaml.ScalarNode:
			w.fail(pair[0], "a name is not text: put a value that begins with { in quotes")
		case seen[key.Value]:
			w.fail(pair[0], nameTwice)
		case key.ShortTag() != "!!merge":
			all = append(all, member{key.Value, pair[0].Line, value})
		case value.Kind == yaml.SequenceNode:
			merged = value.Content
		default:
			merged = []*yaml.Node{value}
		}
		seen[key.Value] = true
	}
	if w.budget < 0 || len(w.Fields) > MaxEntries {
		w.fail(object, tooManyAliases)
		return nil
	}
	for _, other := range merged {
		for _, m := range w.members(cmp.Or(other.Alias, other), depth+1) {
			if !seen[m.name] {
				seen[m.name] = true
				all = append(all, m)
			}
		}
	}
	return all
}

func (w *walker) object(object *yaml.Node, path []string) {
	w.err = cmp.Or(w.err, checkPath(object.Line, path))
	for _, m := range w.members(object, len(path)) {
		switch {
		case m.value.Tag == attributesTag:
			w.Fields = append(w.Fields, m.fieldWithAttributes(path))
		case m.value.Kind == yaml.MappingNode:
			w.object(m.value, append(slices.Clip(path), m.name))
		default:
			w.Fields = append(w.Fields, m.field(path))
		}
	}
}

// placeholder is what Rails, Spring, Compose or Ansible replace before a program sees the value. Inside a longer value,
// only the forms count that a password, a log pattern or a text template does not have.
var placeholder = regexp.MustCompile(`^(\$\{[\w.]+(:[^}]*)?\}|\{\{ [^{}]* \}\})$|<%= .*%>|\$\{[A-Z][A-Z0-9_]+(:[^}]*)?\}|://\S*(\$\{[\w.]+|\{\{ [^{}]* \})\}\S*@`)

// hasPlaceholder is false for a value of several lines, which is a file in its own right.
func hasPlaceholder(value string) bool {
	return placeholder.MatchString(value) && !strings.Contains(strings.TrimSpace(value), "\n")
}

// field returns the member as a field of the object at path.
func (m member) field(path []string) Field {
	f := Field{Line: m.line, Path: append(slices.Clip(path), m.name), Value: m.value.Value}
	switch v := m.value; {
	case v.Kind == yaml.SequenceNode:
		f.Fault = isList
	case v.ShortTag() == "!!null":
		f.Fault = "has no value: write one in quotes, or leave it out with --except"
	case !strings.HasPrefix(v.ShortTag(), "!!") || v.Decode(&f.Value) != nil:
		f.Fault = "has a tag, or is not a single value: write its value as one text in quotes"
	case hasPlaceholder(f.Value):
		f.HasPlaceholder = true
	case v.Style == 0 && v.Line == m.line && (v.Anchor != "" || v.LineComment != ""):
		f.Note = "has an anchor or a comment: in YAML neither a word that begins with & nor what follows # is part of a value; quotes keep them"
	}
	return f
}
