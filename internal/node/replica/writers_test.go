package replica

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestWritersStayBoundedAndForget(t *testing.T) {
	ws := &newRoom(nil, nil).writers
	namespace := func(i int) dsv.Namespace { return crypt.Must(dsv.ParseNamespace(fmt.Sprintf("team%d/job%d", i/50, i))) }
	for i := range 1000 {
		ws.add("token:a", namespace(i), 1000, math.MaxInt64)
	}
	want := func(when string, bytes int64) {
		t.Helper()
		w := ws.heaviest(1).Writers[0]
		if len(w.Namespaces) > 2*maxNamespaces+1 || w.Bytes < bytes-100 || w.Bytes > bytes {
			t.Errorf("%s: %d bytes in %d namespaces, want %d bytes", when, w.Bytes, len(w.Namespaces), bytes)
		}
	}
	want("at first", 1_000_000)
	ws.free(namespace(20).String(), 20_000)
	want("after a purge in a tree", 980_000)
	ws.fade(ws.faded.Add(-48 * time.Hour))
	want("after the clock was set back", 980_000)
	ws.fade(ws.faded.Add(writtenHalfLife))
	want("a day later", 490_000)
	ws.fade(ws.faded.Add(30 * writtenHalfLife))
	if len(ws.accounts) > 0 {
		t.Errorf("a month later: %v", ws.accounts)
	}
}
