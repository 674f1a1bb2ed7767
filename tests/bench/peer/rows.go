package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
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
	burst   bool          // in place of do, all clients start once, as programs do
	reader  reader        // in place of do, a program reads with a library
	fault   fault         // in place of do, a node fails
	rest    time.Duration // before each request, a client waits between this time and twice as long
	shape   shape         // see inShapes
}

// wait lets a client rest. A fixed time would keep step with other clients, and with the servers' polls.
func (r row) wait() {
	if r.rest > 0 {
		time.Sleep(r.rest + rand.N(r.rest))
	}
}

// zoned reports whether the row runs across zones. There a lone client visits each zone in turn.
func (r row) zoned() bool { return strings.HasPrefix(r.name, "zones-") }

// allRows has the rows in the order of a full run, in which the store only grows.
var allRows = []row{
	{name: "create", clients: 64, do: create(1, smallValue)},
	{name: "create-spread", clients: 64, do: create(manyNamespaces, smallValue)},
	{name: "create256", clients: 256, do: create(1, smallValue)},
	{name: "create256-spread", clients: 256, do: create(manyNamespaces, smallValue)},
	{name: "update", clients: 64, do: update},
	{name: "native-update", clients: 64, prepare: (*system).storeUpdated, do: nativeUpdate},
	{name: "native-update-one", clients: 64, do: nativeUpdateOne},
	{name: "native-update-trimmed", clients: 64, prepare: (*system).limitVersions, do: nativeUpdateTrimmed},
	{name: "read", clients: 64, prepare: (*system).storeWorkingSet, do: read},
	{name: "read-any", clients: 64, prepare: (*system).storeWorkingSet, do: readAny},
	{name: "lone-read", clients: 1, prepare: (*system).storeWorkingSet, do: read},
	{name: "lone-create", clients: 1, do: create(1, smallValue)},
	{name: "lone-create-spread", clients: 1, do: create(manyNamespaces, smallValue)},
	{name: "library-python-lone", clients: 1, prepare: (*system).storeWorkingSet, reader: pythonReader},
	{name: "library-python", clients: 8, prepare: (*system).storeWorkingSet, reader: pythonReader},
	{name: "library-python-async", clients: 8, prepare: (*system).storeWorkingSet, reader: pythonAsyncReader},
	{name: "library-node-lone", clients: 1, prepare: (*system).storeWorkingSet, reader: nodeReader},
	{name: "library-node", clients: 8, prepare: (*system).storeWorkingSet, reader: nodeReader},
	{name: "programs", clients: 200, prepare: (*system).storeForPrograms, burst: true},
	{name: "read-many", clients: 64, prepare: (*system).storeMany, do: readAny},
	{name: "large", clients: 16, do: create(1, largeValue)},
	{name: "large-spread", clients: 16, do: create(manyNamespaces, largeValue)},
	{name: "kill", clients: 8, fault: kill},
	{name: "pause", clients: 8, fault: pause},
	{name: "zones-create", clients: 64, do: create(manyNamespaces, smallValue)},
	{name: "zones-create-few", clients: 12, do: create(manyNamespaces, smallValue)},
	{name: "zones-create-paced", clients: 64, do: create(manyNamespaces, smallValue), rest: 300 * time.Millisecond},
	{name: "zones-rare-create", clients: 1, do: create(1, smallValue), rest: 300 * time.Millisecond},
	{name: "zones-lone-create", clients: 1, do: create(1, smallValue)},
	{name: "zones-rare-update", clients: 1, prepare: (*system).storeUpdated, do: nativeUpdate, rest: 300 * time.Millisecond},
	{name: "zones-lone-read", clients: 1, prepare: (*system).storeWorkingSet, do: read},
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

func nativeUpdateOne(s *system, c *conn) error { return s.putNatively(c, "app0/NATIVE_HOT") }

// trimmedPath names a secret that has max_versions.
const trimmedPath = "app0/TRIMMED"

func nativeUpdateTrimmed(s *system, c *conn) error { return s.putNatively(c, trimmedPath) }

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

// chooseRows returns the rows on the loopback, and those across zones. If the latter cannot run, it leaves them out
// of a default run, and refuses a run that names them.
func chooseRows(o options) (local, zoned []row, err error) {
	rows := o.rows
	if rows == nil {
		if rows, err = defaultRows(o.scale != nil); err != nil {
			return nil, nil, err
		}
	}
	for _, r := range rows {
		if r.zoned() {
			zoned = append(zoned, r)
		} else {
			local = append(local, r)
		}
	}
	if zoned == nil {
		return local, nil, nil
	}
	switch err := checkZones(o); {
	case err == nil:
		return local, zoned, nil
	case o.rows == nil:
		step("leaving out the rows across zones: %v", err)
		return local, nil, nil
	default:
		return nil, nil, fmt.Errorf("cannot measure the rows across zones: %w", err)
	}
}

// defaultRows returns the rows of a run without -rows.
func defaultRows(scale bool) ([]row, error) {
	if scale {
		return rowsNamed("read,read-any,create-spread")
	}
	isOptional := func(r row) bool { return r.name == "read-any" || r.reader != nil }
	return slices.DeleteFunc(slices.Clone(allRows), isOptional), nil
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
		if name == "zones" || name == "library" {
			isOther := func(r row) bool { return !strings.HasPrefix(r.name, name+"-") }
			rows = append(rows, slices.DeleteFunc(slices.Clone(allRows), isOther)...)
			continue
		}
		i := slices.IndexFunc(allRows, func(r row) bool { return r.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no row %q", name)
		}
		rows = append(rows, allRows[i])
	}
	return rows, nil
}
