package yamlfile

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Rewrite is like Marshal for a value that replaces the text old, which may have nothing but comments. The result has
// all comments of old, and its keys in their order, except in the blocks under the keys of ordered.
func Rewrite(old []byte, v any, ordered ...string) ([]byte, error) {
	root, err := Document(old)
	if err != nil {
		return nil, err
	}
	if root == nil {
		text, err := Marshal(v)
		return append(commentLines(old), text...), err
	}
	var document, next yaml.Node
	if err := yaml.Load(asVersion11(old), &document); err != nil {
		return nil, syntaxError(old, err)
	}
	if err := next.Encode(v); err != nil {
		return nil, err
	}
	r := rewriter{ordered: ordered}
	r.adopt(&next, document.Content[0], "")
	document.Content[0] = &next
	document.FootComment = joinComments(append(r.orphans, document.FootComment)...)
	return Marshal(&document)
}

func commentLines(text []byte) (comments []byte) {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); bytes.HasPrefix(line, []byte("#")) {
			comments = append(append(comments, line...), '\n')
		}
	}
	return comments
}

func joinComments(comments ...string) string {
	return strings.Join(slices.DeleteFunc(comments, func(c string) bool { return c == "" }), "\n")
}

type rewriter struct {
	ordered []string
	orphans []string // the comments of what was removed
}

// adopt gives next the comments and the layout of old. Both are the value of key.
func (r *rewriter) adopt(next, old *yaml.Node, key string) {
	if next.Kind != old.Kind {
		r.drop(old)
		return
	}
	next.HeadComment = old.HeadComment
	next.LineComment = old.LineComment
	next.FootComment = old.FootComment
	if next.Kind == yaml.ScalarNode {
		return
	}
	next.Style = old.Style
	width := 1 // An entry of a list is one node, and one of a block is a key and its value.
	if next.Kind == yaml.MappingNode {
		width = 2
	}
	entries := slices.Collect(slices.Chunk(next.Content, width))
	places := map[*yaml.Node]int{}
	for i, was := range slices.Collect(slices.Chunk(old.Content, width)) {
		at := slices.IndexFunc(entries, func(entry []*yaml.Node) bool { return entry[0].Value == was[0].Value })
		if at < 0 {
			r.drop(was...)
			continue
		}
		places[entries[at][0]] = i - len(old.Content) // It is negative, so that new keys come last.
		for n := range was {
			r.adopt(entries[at][n], was[n], was[0].Value)
		}
	}
	if next.Kind == yaml.MappingNode && !slices.Contains(r.ordered, key) {
		slices.SortStableFunc(entries, func(a, b []*yaml.Node) int { return cmp.Compare(places[a[0]], places[b[0]]) })
		next.Content = slices.Concat(entries...)
	}
}

func (r *rewriter) drop(nodes ...*yaml.Node) {
	for _, n := range nodes {
		r.orphans = append(r.orphans, n.HeadComment, n.LineComment, n.FootComment)
		r.drop(n.Content...)
	}
}
