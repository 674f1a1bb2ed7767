package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

// A node has missed nearly all writes. It must not say that it is ready while it lacks most of its shards:
// the next machine would be replaced on that word.
func TestHolesCountInReadyz(t *testing.T) {
	if onKafka() > 0 {
		t.Skip("the broker makes no difference")
	}
	w, err := start("holes", 5)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Close() })
	w.tell(t)
	w.whole(t)
	if err := w.Node(4).Stop(); err != nil {
		t.Fatal(err)
	}
	for b := range 40 {
		var ops []dsv.Op
		for i := range 200 {
			ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: pathOf(t, "holes", fmt.Sprint("K", b, "_", i)).Key, Value: secret("v")})
		}
		until(t, "a batch", func() error { _, err := w.at[0].Batch(t.Context(), pathOf(t, "holes", "K").NS, ops, nil); return err })
	}
	if err := w.Node(4).Start(); err != nil {
		t.Fatal(err)
	}
	until(t, "it listens", func() error { _, err := w.at[4].Status(t.Context()); return err })
	a, refused := w.asker(t), false
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		got := a.do(t, 4, "GET", "/readyz?verbose", "")
		if refused = refused || strings.Contains(got.body, "[-]shards"); got.status == 200 {
			if !refused {
				t.Errorf("it is ready at once:\n%s", got.body)
			}
			return
		}
	}
	t.Error("it is never ready")
}
