package node

import (
	"log/slog"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keeper"
	"github.com/dsvault/dsv/internal/store"
)

// Memory replaces the data directory of a node that writes no file. It keeps the store and
// what else it remembers when the node is closed and started again in one process. The
// zero Memory is empty.
type Memory struct {
	mu      sync.Mutex
	store   store.Store
	check   *keeper.Check
	keepers *dsv.KeeperSet // of the last change
}

// Close removes the data. Close the node first.
func (m *Memory) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.store
	m.store, m.check, m.keepers = nil, nil, nil
	if s == nil {
		return nil
	}
	return s.Close()
}

func (m *Memory) obtainOptions() keeper.ObtainOptions {
	m.mu.Lock()
	defer m.mu.Unlock()
	return keeper.ObtainOptions{NewDirectory: m.store == nil, Known: m.check}
}

func (m *Memory) remember(c keeper.Check) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.check = &c
}

func (m *Memory) keepersInForce(configured dsv.KeeperSet) dsv.KeeperSet {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.keepers != nil {
		return *m.keepers
	}
	return configured
}

func (m *Memory) changeKeepers(k dsv.KeeperSet) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keepers = &k
}

func (m *Memory) open(string, dsv.Secret, Config, *slog.Logger) (OpenedStore, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.store == nil {
		m.store = store.OpenMemory()
	}
	return OpenedStore{Store: unclosed{m.store}, Clean: true}, nil
}

// unclosed is a store that stays open when its node is closed.
type unclosed struct{ store.Store }

func (unclosed) Close() error { return nil }
