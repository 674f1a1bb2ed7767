package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Sizes of values, in bytes.
const (
	smallValue = 256
	largeValue = 64 << 10
)

// manyNamespaces spread a load over all partitions. To OpenBao they are folders of one mount.
const manyNamespaces = 100

// operation makes one request.
type operation func(*system, *conn) error

// row is one kind of load. With one client its figure is the median time, and otherwise the rate.
type row struct {
	name    string
	clients int
	do      operation
}

var allRows = []row{
	{"create", 64, create(1, smallValue)},
	{"create-spread", 64, create(manyNamespaces, smallValue)},
	{"create256", 256, create(1, smallValue)},
	{"create256-spread", 256, create(manyNamespaces, smallValue)},
	{"update", 64, update},
	{"read", 64, read},
	{"read-any", 64, readAny},
	{"lone-read", 1, read},
	{"lone-create", 1, create(1, smallValue)},
	{"lone-create-spread", 1, create(manyNamespaces, smallValue)},
	{"large", 16, create(1, largeValue)},
	{"large-spread", 16, create(manyNamespaces, largeValue)},
}

func (r row) reads() bool { return slices.Contains(strings.Split(r.name, "-"), "read") }

func create(namespaces int64, size int) operation {
	return func(s *system, c *conn) error {
		n := s.created.Add(1)
		return c.put(fmt.Sprintf("app%d/NEW%d", n%namespaces, n), size)
	}
}

func update(_ *system, c *conn) error { return c.put("app0/HOT", smallValue) }

// read chooses within the working set.
func read(s *system, c *conn) error { return c.get(s.workingPath(rand.IntN(s.workingSet))) }

// workingPath names the n-th secret of the working set, which has a fixed size and is spread over all stored secrets.
func (s *system) workingPath(n int) string {
	stride := s.readable / s.workingSet
	return storedPath(n*stride + n%stride)
}

// readAny chooses among all stored secrets. It differs from read only after a fill.
func readAny(s *system, c *conn) error { return c.get(storedPath(rand.IntN(s.readable))) }

// storedPath names the n-th of the secrets that reads choose from.
func storedPath(n int) string { return fmt.Sprintf("app%d/KEY%d", n%manyNamespaces, n) }

// defaultRows returns the rows of a run without -rows.
func defaultRows(scale bool) ([]row, error) {
	if scale {
		return rowsNamed("read,read-any,create-spread")
	}
	return slices.DeleteFunc(slices.Clone(allRows), func(r row) bool { return r.name == "read-any" }), nil
}

func rowNames() string {
	var names []string
	for _, r := range allRows {
		names = append(names, r.name)
	}
	return strings.Join(names, ", ")
}

func rowsNamed(list string) (rows []row, err error) {
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(allRows, func(r row) bool { return r.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no row %q", name)
		}
		rows = append(rows, allRows[i])
	}
	return rows, nil
}
