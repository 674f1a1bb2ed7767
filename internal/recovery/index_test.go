package recovery_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"runtime"
	"testing"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Somebody without any key lays a file where backups lie: a true header, and tiny parts. --incremental indexes it.
func TestIndexOfAnUnsignedFileIsSmall(t *testing.T) {
	c := core.New(t, core.Options{})
	list := meta.WriteChain(configs(c, c.Nodes[0].Store))
	head, _ := json.Marshal(recovery.Header{Format: "dsv-backup/3", ClusterID: c.Config().ClusterID, Node: "n1", Configs: list})
	file := append(binary.BigEndian.AppendUint32(nil, uint32(len(head))), head...)
	for i := range 500_000 {
		file = append(file, 0, 0, 0, 3, byte(i), byte(i>>8), byte(i>>16))
	}
	var a, b runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&a)
	r, err := recovery.NewReader(bytes.NewReader(file))
	c.Must(err)
	x, err := r.Index()
	runtime.GC()
	runtime.ReadMemStats(&b)
	if held := int(b.HeapAlloc) - int(a.HeapAlloc); held > len(file) {
		t.Errorf("a file of %d MB holds %d MB in %d entries before it is refused (%v)", len(file)>>20, held>>20, len(x), err)
	}
	runtime.KeepAlive(r)
}
