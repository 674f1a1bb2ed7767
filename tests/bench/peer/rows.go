package main

import (
	"context"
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

// row is one kind of load.
type row struct {
	name    string
	clients int
	prepare func(*system, context.Context, options) error // stores what the load needs; may be nil
	do      operation
	burst   bool  // in place of do, all clients start once, as programs do
	fault   fault // in place of do, a node fails
}

// allRows has the rows in the order of a full run, in which the store only grows.
var allRows = []row{
	{name: "create", clients: 64, do: create(1, smallValue)},
	{name: "create-spread", clients: 64, do: create(manyNamespaces, smallValue)},
	{name: "create256", clients: 256, do: create(1, smallValue)},
	{name: "create256-spread", clients: 256, do: create(manyNamespaces, smallValue)},
	{name: "update", clients: 64, do: update},
	{name: "native-update", clients: 64, prepare: (*system).storeUpdated, do: nativeUpdate},
	{name: "read", clients: 64, prepare: (*system).storeWorkingSet, do: read},
	{name: "read-any", clients: 64, prepare: (*system).storeWorkingSet, do: readAny},
	{name: "lone-read", clients: 1, prepare: (*system).storeWorkingSet, do: read},
	{name: "lone-create", clients: 1, do: create(1, smallValue)},
	{name: "lone-create-spread", clients: 1, do: create(manyNamespaces, smallValue)},
	{name: "programs", clients: 200, prepare: (*system).storeForPrograms, burst: true},
	{name: "read-many", clients: 64, prepare: (*system).storeMany, do: readAny},
	{name: "large", clients: 16, do: create(1, largeValue)},
	{name: "large-spread", clients: 16, do: create(manyNamespaces, largeValue)},
	{name: "kill", clients: 8, fault: kill},
	{name: "pause", clients: 8, fault: pause},
}

func create(namespaces int64, size int) operation {
	return func(s *system, c *conn) error { return c.put(s.newPath(namespaces), size) }
}

// newPath names a secret that does not exist yet.
func (s *system) newPath(namespaces int64) string {
	n := s.created.Add(1)
	return fmt.Sprintf("app%d/NEW%d", n%namespaces, n)
}

func update(_ *system, c *conn) error { return c.put("app0/HOT", smallValue) }

// updatedKeys is the number of secrets among which nativeUpdate chooses.
const updatedKeys = 1000

func updatedPath(n int) string { return fmt.Sprintf("app%d/UPDATED%d", n%manyNamespaces, n) }

func nativeUpdate(s *system, c *conn) error {
	return s.putNatively(c, updatedPath(rand.IntN(updatedKeys)))
}

// putNatively writes a new value through the system's own API, which for OpenBao is KV v2.
func (s *system) putNatively(c *conn, path string) error {
	if s.cluster == nil {
		return c.put(path, smallValue)
	}
	return c.putNative(path)
}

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
