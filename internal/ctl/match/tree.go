package match

import (
	"bytes"
	"slices"
)

// node is a node of a radix tree that can be followed byte by byte. It shares the memory of the patterns.
type node struct {
	text     []byte    // from the root to here
	ends     []pattern // that are this text
	keys     []byte    // the next byte of each child
	children []node
}

// newTree sorts the patterns, and returns their root.
func newTree(patterns []pattern) node {
	slices.SortStableFunc(patterns, func(a, b pattern) int { return bytes.Compare(a.text, b.text) })
	return newNode(nil, patterns)
}

// newNode returns the node of sorted patterns that all begin with text.
func newNode(text []byte, patterns []pattern) node {
	n := node{text: text}
	depth := len(text)
	for len(patterns) > 0 && len(patterns[0].text) == depth {
		n.ends = append(n.ends, patterns[0])
		patterns = patterns[1:]
	}
	for len(patterns) > 0 {
		first := patterns[0].text
		count := 1
		for count < len(patterns) && patterns[count].text[depth] == first[depth] {
			count++
		}
		last := patterns[count-1].text
		shared := depth
		for shared < len(first) && first[shared] == last[shared] {
			shared++
		}
		n.keys = append(n.keys, first[depth])
		n.children = append(n.children, newNode(first[:shared], patterns[:count]))
		patterns = patterns[count:]
	}
	return n
}

// prefix is a place in the tree: the first bytes of a node's text.
type prefix struct {
	node   *node
	length int
}

// then returns the prefix that is longer by b, if a pattern begins so.
func (p prefix) then(b byte) (_ prefix, ok bool) {
	if p.length < len(p.node.text) {
		return prefix{p.node, p.length + 1}, p.node.text[p.length] == b
	}
	i := bytes.IndexByte(p.node.keys, b)
	if i < 0 {
		return p, false
	}
	return prefix{&p.node.children[i], p.length + 1}, true
}

// patterns returns those that end here.
func (p prefix) patterns() []pattern {
	if p.length < len(p.node.text) {
		return nil
	}
	return p.node.ends
}

// continues reports whether a longer pattern begins so.
func (p prefix) continues() bool { return p.length < len(p.node.text) || len(p.node.keys) > 0 }
