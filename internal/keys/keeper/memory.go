package keeper

import (
	"fmt"
	"io"
)

// buffer is memory for key material. It is never moved, is wiped by free, and prints as a mask. The caller must not use
// it concurrently with free.
type buffer struct {
	b      []byte // nil after free
	unmap  func() // returns b to the system; nil if b is on the heap
	locked bool   // cannot be swapped out
}

func (m *buffer) free() {
	if m == nil || m.b == nil {
		return
	}
	clear(m.b)
	if m.unmap != nil {
		m.unmap()
	}
	m.b = nil
}

// Format prints a mask.
func (*buffer) Format(w fmt.State, _ rune) { _, _ = io.WriteString(w, "[locked memory]") }
