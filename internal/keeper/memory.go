package keeper

import (
	"fmt"
	"io"
)

// buffer is memory for key material: never moved, wiped by free, masked when
// printed. Its owner keeps free and every use apart.
type buffer struct {
	b      []byte // nil after free
	unmap  func() // gives b back to the system; nil if it is of the heap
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
