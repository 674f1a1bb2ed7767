package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// busyNode has secrets whose value is the number of their version. After each request, one transaction changes them all.
type busyNode struct {
	keys   []string
	oldest uint64 // The versions before it are destroyed as soon as they are replaced.

	mu      sync.Mutex
	version uint64
}

func (n *busyNode) serve(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.version++
	var batch struct{ Operations []dsv.Op }
	_ = json.NewDecoder(r.Body).Decode(&batch) // Other requests have no operations.
	code, answer := dsv.Code("ok"), any(struct{}{})
	switch gets := batch.Operations; {
	case strings.HasSuffix(r.URL.Path, "/secrets"):
		answer = dsv.Names{Names: lists.Map(n.keys, func(key string) dsv.Name { return dsv.Name{Key: key, Version: n.version} })}
	case len(gets) > 100:
		code, answer = dsv.CodeTooLarge, dsv.Problem{Status: http.StatusRequestEntityTooLarge, Code: dsv.CodeTooLarge}
	case slices.ContainsFunc(gets, func(get dsv.Op) bool { return get.Version < n.oldest }):
		code, answer = dsv.CodeDestroyed, dsv.Problem{Status: http.StatusGone, Code: dsv.CodeDestroyed}
	case len(gets) > 0:
		found := func(get dsv.Op) any { return map[string]any{"value": fmt.Append(nil, get.Version)} }
		answer = map[string]any{"results": lists.Map(gets, found)}
	}
	w.Header().Set("DSV-Code", string(code))
	if problem, failed := answer.(dsv.Problem); failed {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(problem.Status)
	}
	_ = json.NewEncoder(w).Encode(answer) // The client reports a broken answer.
}

// An export has the versions of one list, although it needs several batches, and the first list is destroyed under it.
func TestAnExportIsOneSnapshot(t *testing.T) {
	node := &busyNode{oldest: 2}
	for i := range dsv.MaxBatchOps + 50 {
		node.keys = append(node.keys, fmt.Sprint("K", i))
	}
	file := filepath.Join(t.TempDir(), "all.json")
	if printed, code := runInProcess(t, nodeThatDoes(t, node.serve), "secret export -n a "+file); code != 0 {
		t.Fatal(printed)
	}
	text, err := os.ReadFile(file)
	var values map[string]string
	if err := cmp.Or(err, json.Unmarshal(text, &values)); err != nil {
		t.Fatal(err)
	}
	if versions := slices.Compact(slices.Sorted(maps.Values(values))); len(values) != len(node.keys) || len(versions) != 1 {
		t.Errorf("%d secrets with the versions %v", len(values), versions)
	}
}
