package chain

import (
	"bytes"
	"io/fs"
	"maps"
	"slices"
	"sync"
)

// Memory is a Volume that writes no file. A file takes only as much memory as was written to it.
type Memory struct {
	mu    sync.Mutex
	files map[string][]byte
}

// NewMemory returns an empty volume.
func NewMemory() *Memory { return &Memory{files: map[string][]byte{}} }

// List implements Volume.
func (m *Memory) List() ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.files)), nil
}

// Reserve implements Volume.
func (m *Memory) Reserve(name string, _ int64) error { return m.Store(name, nil) }

// Open implements Volume.
func (m *Memory) Open(name string) (File, error) {
	f := memoryFile{m, name}
	return f, f.CheckName()
}

// Remove implements Volume.
func (m *Memory) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.files, name)
	return nil
}

// SyncNames implements Volume.
func (m *Memory) SyncNames() error { return nil }

// Load implements Volume.
func (m *Memory) Load(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	content, ok := m.files[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return bytes.Clone(content), nil
}

// Store implements Volume.
func (m *Memory) Store(name string, content []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.files[name] = bytes.Clone(content)
	return nil
}

type memoryFile struct {
	volume *Memory
	name   string
}

func (f memoryFile) ReadAt(b []byte, offset int64) (int, error) {
	f.volume.mu.Lock()
	defer f.volume.mu.Unlock()
	content := f.volume.files[f.name]
	n := copy(b, content[min(int(offset), len(content)):])
	clear(b[n:])
	return len(b), nil
}

func (f memoryFile) WriteAt(b []byte, offset int64) (int, error) {
	f.volume.mu.Lock()
	defer f.volume.mu.Unlock()
	content, ok := f.volume.files[f.name]
	if !ok {
		return 0, fs.ErrNotExist
	}
	missing := max(0, int(offset)+len(b)-len(content))
	content = append(content, make([]byte, missing)...)
	f.volume.files[f.name] = content
	return copy(content[offset:], b), nil
}

func (f memoryFile) CheckName() error {
	f.volume.mu.Lock()
	defer f.volume.mu.Unlock()
	if _, ok := f.volume.files[f.name]; !ok {
		return fs.ErrNotExist
	}
	return nil
}

func (memoryFile) Sync() error  { return nil }
func (memoryFile) Close() error { return nil }
