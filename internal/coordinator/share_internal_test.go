package coordinator

import (
	"context"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
)

// A request whose time is over is not told that its token has too much under way, if it has nothing.
func TestAnEmptyShareIsNotTooMany(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if _, err := takeShare(ctx, new(sync.Map), "x", 1024); dsv.KindOf(err) == dsv.KindTooMany {
		t.Error(err)
	}
}
