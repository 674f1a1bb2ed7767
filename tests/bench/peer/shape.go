package main

import (
	"fmt"
	"strings"
)

// shape says at which nodes the clients of a row are.
type shape string

const (
	// oneNode has all clients at the first node, which for OpenBao is the active one.
	oneNode shape = "one"
	// spread deals the clients out to all nodes, as a balancer does. OpenBao's standbys forward their requests.
	spread shape = "spread"
	// direct deals them out to the nodes that forward nothing. It fills the stores, and serves the rows across zones.
	direct shape = "direct"
)

func shapesNamed(list string) (shapes []shape, err error) {
	for name := range strings.SplitSeq(list, ",") {
		if shape(name) != oneNode && shape(name) != spread {
			return nil, fmt.Errorf("there is no shape %q, only %s and %s", name, oneNode, spread)
		}
		shapes = append(shapes, shape(name))
	}
	return shapes, nil
}

// inShapes returns the row once for each shape in which it is measured. A lone client is always at one node.
func (r row) inShapes(shapes []shape) (rows []row) {
	switch {
	case r.zoned():
		shapes = []shape{direct}
	case r.clients == 1, r.reader != nil:
		shapes = []shape{oneNode}
	}
	for _, r.shape = range shapes {
		rows = append(rows, r)
	}
	return rows
}

// addrsFor returns the addresses that clients take in turn.
func (s *system) addrsFor(sh shape) []string {
	switch sh {
	case oneNode:
		return s.addrs[:1]
	case spread:
		return s.allAddrs
	default:
		return s.addrs
	}
}
