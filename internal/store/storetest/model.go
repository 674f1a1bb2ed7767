package storetest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

// modelKeys are prefixes of one another, and some end in 0xff, where computing the end of a prefix needs a carry.
var modelKeys = []string{"a", "a:", "a:1", "a:2", "a\xff", "a\xff\xff", "b", "b\x00", "\x00", "\xff", "c:1", "c:2", "c:3"}

var modelPrefixes = []string{"", "a", "a:", "a\xff", "c:", "\xff", "zz"}

// largeValue is the size of a value that no store caches.
const largeValue = 2 << 10

// modelTxn is an open transaction and what it has to see.
type modelTxn struct {
	tx    store.Txn
	state map[string]string
}

func (m *modelTxn) keys(prefix string, p store.Page) (keys []string) {
	for k := range m.state {
		if strings.HasPrefix(k, prefix) && (p.After == nil || k > string(p.After)) && k >= string(p.From) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}

func (m *modelTxn) read(t *testing.T, rnd *rand.Rand) {
	t.Helper()
	key := modelKeys[rnd.IntN(len(modelKeys))]
	want, ok := m.state[key]
	if !ok {
		want = "-"
	}
	Same(t, fmt.Sprintf("Get(%q)", key), GetIn(t, m.tx, key), want)

	prefix := modelPrefixes[rnd.IntN(len(modelPrefixes))]
	p := store.Page{Limit: rnd.IntN(5)}
	if rnd.IntN(3) == 0 {
		p.After = []byte(modelKeys[rnd.IntN(len(modelKeys))])
	}
	if rnd.IntN(3) == 0 {
		p.From = []byte(modelKeys[rnd.IntN(len(modelKeys))])
	}
	keys := m.keys(prefix, p)
	more := p.Limit > 0 && len(keys) > p.Limit
	if more {
		keys = keys[:p.Limit]
	}
	got, gotMore := keysIn(t, m.tx, prefix, p)
	Same(t, fmt.Sprintf("Scan(%q, %+v)", prefix, p), got, keys)
	Same(t, "more", gotMore, more)
	n, err := m.tx.Count([]byte(prefix))
	Must(t, err)
	Same(t, "Count", n, len(m.keys(prefix, store.Page{})))
}

func (m *modelTxn) write(t *testing.T, rnd *rand.Rand) {
	t.Helper()
	key := modelKeys[rnd.IntN(len(modelKeys))]
	switch rnd.IntN(10) {
	case 0:
		prefix := modelPrefixes[rnd.IntN(len(modelPrefixes))]
		n, err := m.tx.DeletePrefix([]byte(prefix))
		Must(t, err)
		keys := m.keys(prefix, store.Page{})
		Same(t, "DeletePrefix", n, len(keys))
		for _, k := range keys {
			delete(m.state, k)
		}
	case 1, 2, 3:
		n, err := m.tx.Delete([]byte(key))
		Must(t, err)
		_, ok := m.state[key]
		Same(t, "Delete", n == 1, ok)
		delete(m.state, key)
	default:
		value := strings.Repeat("v", rnd.IntN(2)*largeValue) + fmt.Sprint(rnd.IntN(1000))
		Must(t, m.tx.Put([]byte(key), []byte(value)))
		m.state[key] = value
	}
}

// testAgainstModel compares the store with a plain map: readers of every age beside one writer, and a store that is
// opened again now and then.
func (b Backend) testAgainstModel(t *testing.T) {
	s, reopen := b.New(t)
	steps := b.Steps
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 5))
	committed := map[string]string{}
	var readers []*modelTxn
	for i := range steps {
		if reopen != nil && i%(steps/5) == steps/6 {
			for _, r := range readers {
				Must(t, r.tx.Abort())
			}
			readers, s = nil, reopen()
		}
		w := &modelTxn{Begin(t, s, store.ReadWrite), maps.Clone(committed)}
		for range rnd.IntN(6) {
			w.write(t, rnd)
			w.read(t, rnd)
		}
		switch rnd.IntN(6) {
		case 0:
			Must(t, w.tx.Abort())
		case 1:
			Must(t, w.tx.Commit())
			committed = w.state
		default:
			Must(t, w.tx.CommitNoSync())
			committed = w.state
		}
		readers = append(readers, &modelTxn{Begin(t, s, store.ReadOnly), committed})
		for range 3 {
			readers[rnd.IntN(len(readers))].read(t, rnd)
		}
		if len(readers) > 12 {
			n := rnd.IntN(len(readers))
			Must(t, readers[n].tx.Abort())
			readers = slices.Delete(readers, n, n+1)
		}
	}
	Must(t, s.Close())
}
