package api

import (
	"context"
	"fmt"
	"testing"

	"github.com/dsvault/dsv"
)

// Internal errors are logged, so a caller must not cause one by hanging up.
func TestAClientDisconnectIsNoInternalError(t *testing.T) {
	for _, write := range []bool{false, true} {
		if e := publicError(fmt.Errorf("watch: %w", context.Canceled), write); e.Kind == dsv.KindInternal {
			t.Errorf("write %v: %v", write, e)
		}
	}
}
