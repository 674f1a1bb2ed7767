package e2e_test

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

var modelKeys = []string{"A", "B", "C"}

// fate is what has last happened to a key in one layer.
type fate int

const (
	neverStored fate = iota
	live
	expired
	deleted
	purgedAfterDelete
	destroyed
	purged
	moved
)

type modelSecret struct {
	fate    fate
	value   string
	writes  int
	movedTo dsv.Path
}

// layersModel is the rules for layers, without versions, snapshots or any code of the product.
type layersModel struct {
	secrets map[dsv.Path]modelSecret
	records map[dsv.Namespace][]dsv.Namespace
	readers [][]dsv.Namespace // what each token may read; the last one is in use
}

// The outcomes of a read that is refused. Any other outcome lists the keys that were read.
const (
	refusedForFault  = "refused: " + string(dsv.CodeUnprocessable)
	refusedForRights = "refused: " + string(dsv.CodeDenied)
	refusedForList   = "refused: " + string(dsv.CodeOtherLayers)
	refusedAsUnused  = "refused: " + string(dsv.CodeUnusedLayer)
)

// read returns the outcome of a read of ns. only is a single key, or "" for all.
func (m *layersModel) read(ns dsv.Namespace, given []dsv.Namespace, only string) string {
	lower, isRecorded := m.records[ns]
	if isRecorded && len(given) > 0 && !slices.Equal(given, lower) {
		return refusedForList
	}
	if !isRecorded {
		lower = given
	}
	stack := append(slices.Clone(lower), ns)
	needed := stack
	keys := modelKeys
	if only != "" {
		keys = []string{only}
	}
	if only != "" && !isRecorded { // Such a read needs no right below the layer that ends its search.
		end, _ := m.search(stack, only)
		needed = stack[max(end, 0):]
	}
	if slices.ContainsFunc(needed, func(layer dsv.Namespace) bool { return !m.mayRead(layer) }) {
		return refusedForRights
	}
	if len(lower) > 0 && slices.ContainsFunc(stack, m.looksMisspelt) {
		return refusedAsUnused
	}
	values := map[string]string{}
	for _, key := range keys {
		end, wasLost := m.search(stack, key)
		if end < 0 {
			continue
		}
		secret := m.secrets[in(stack[end], key)]
		if wasLost || secret.fate == expired {
			return refusedForFault
		}
		values[key] = secret.value
	}
	return outcomeOfValues(values)
}

// search returns the index of the last layer in which a key is live or expired, or -1, and whether a layer above that
// has lost the key.
func (m *layersModel) search(stack []dsv.Namespace, key string) (end int, wasLost bool) {
	for i, layer := range slices.Backward(stack) {
		_, isEnvironment := m.records[layer]
		switch secret := m.secrets[in(layer, key)]; secret.fate {
		case live, expired:
			return i, wasLost
		case destroyed, purged:
			wasLost = true
		case purgedAfterDelete:
			wasLost = wasLost || !isEnvironment
		case moved:
			// A reader is not told of a name in a namespace that it may not read.
			wentDown := slices.Contains(stack[:i], secret.movedTo.NS) && m.mayRead(secret.movedTo.NS)
			wasLost = wasLost || !wentDown
		}
	}
	return -1, wasLost
}

// follow points the former names of the secret at from to its new name, which is zero after a purge.
func (m *layersModel) follow(from, to dsv.Path) {
	for former, secret := range m.secrets {
		if secret.fate == moved && secret.movedTo == from {
			secret.movedTo = to
			m.secrets[former] = secret
		}
	}
}

func (m *layersModel) mayRead(ns dsv.Namespace) bool {
	return slices.Contains(m.readers[len(m.readers)-1], ns)
}

// locksOut reports whether a token could not read a layer that is new in the list of ns.
func (m *layersModel) locksOut(ns dsv.Namespace, inherits []dsv.Namespace) bool {
	for _, readable := range m.readers {
		for _, layer := range inherits {
			if !slices.Contains(readable, layer) && !slices.Contains(m.records[ns], layer) {
				return true
			}
		}
	}
	return false
}

// looksMisspelt reports whether the reader sees that a layer has never had a secret or a record.
func (m *layersModel) looksMisspelt(ns dsv.Namespace) bool {
	return m.mayRead(ns) && m.isNew(ns)
}

func (m *layersModel) isNew(ns dsv.Namespace) bool {
	_, isEnvironment := m.records[ns]
	return !m.wasUsed(ns) && !isEnvironment
}

func (m *layersModel) wasUsed(ns dsv.Namespace) bool {
	return slices.ContainsFunc(modelKeys, func(key string) bool { return m.secrets[in(ns, key)].fate != neverStored })
}

func outcomeOfValues(values map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, key+"="+values[key])
	}
	return strings.Join(pairs, " ")
}
