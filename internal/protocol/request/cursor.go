package request

import (
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
)

// TreeCursor says which changes the watcher of a tree has already received.
type TreeCursor struct {
	AsOf    int64   // expiries up to this instant, in µs
	First   int64   // the first offset of the log
	Offsets []int64 // changes up to these, by partition
}

// cursorBase keeps the numbers in a cursor short.
const cursorBase = 36

func (t TreeCursor) String() string {
	parts := []string{strconv.FormatInt(t.AsOf, cursorBase), strconv.FormatInt(t.First, cursorBase)}
	for _, offset := range t.Offsets {
		parts = append(parts, strconv.FormatInt(offset-t.First, cursorBase))
	}
	return strings.Join(parts, ".")
}

var errCursor = dsv.Invalid("cursor", "is not one that a watch of this cluster has returned")

// ParseTreeCursor reads what String has written in a cluster with the given number of partitions.
func ParseTreeCursor(text string, partitions int) (TreeCursor, error) {
	var numbers []int64
	for part := range strings.SplitSeq(text, ".") {
		n, err := strconv.ParseInt(part, cursorBase, 62) // The sum of two cannot overflow.
		if err != nil {
			return TreeCursor{}, errCursor
		}
		numbers = append(numbers, n)
	}
	if len(numbers) != 2+partitions {
		return TreeCursor{}, errCursor
	}
	t := TreeCursor{AsOf: numbers[0], First: numbers[1]}
	for _, n := range numbers[2:] {
		t.Offsets = append(t.Offsets, t.First+n)
	}
	return t, nil
}

// Lowest returns the element-wise minimum of two cursors, so that a watch from it misses nothing that either of them lacks.
func (t TreeCursor) Lowest(other TreeCursor) TreeCursor {
	lowest := TreeCursor{AsOf: min(t.AsOf, other.AsOf), First: min(t.First, other.First)}
	for p, offset := range t.Offsets {
		lowest.Offsets = append(lowest.Offsets, min(offset, other.Offsets[p]))
	}
	return lowest
}
