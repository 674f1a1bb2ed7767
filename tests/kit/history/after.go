package history

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// Settled returns the history, completed with what was learned later. settle is called for each operation of unknown
// outcome, and may return Unknown again. Operations without effect are left out.
func (r *Recorder) Settled(settle func(Input) Output) *Recorder {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &Recorder{start: r.start}
	for _, op := range r.ops {
		if op.Output.(Output).Outcome == Unknown {
			op.Output = settle(op.Input.(Input))
		}
		if op.Output.(Output).Outcome != NoEffect {
			s.ops = append(s.ops, op)
		}
	}
	return s
}

// Save writes the history into a folder as name.txt. If a key cannot be explained within the
// limit, porcupine's page of the first such key is name.html.
func (r *Recorder) Save(dir, name string, limit time.Duration) error {
	r.mu.Lock()
	ops := r.ops
	r.mu.Unlock()
	var text bytes.Buffer
	fmt.Fprintf(&text, "# nanoseconds since %s; outcomes: 0 done, 1 exists, 2 not found, 4 unknown\n", r.start.UTC().Format(time.RFC3339Nano))
	for _, op := range ops {
		fmt.Fprintln(&text, line(op))
	}
	if err := os.WriteFile(filepath.Join(dir, name+".txt"), text.Bytes(), 0o600); err != nil {
		return err
	}
	m := model.ToModel()
	for _, part := range model.Partition(ops) {
		if porcupine.CheckOperationsTimeout(m, part, limit) != porcupine.Ok {
			_, info := porcupine.CheckOperationsVerbose(m, drawable(part), limit)
			return porcupine.VisualizePath(m, info, filepath.Join(dir, name+".html"))
		}
	}
	return nil
}

// drawable ends the operations that never returned just after all others. The page has a row
// for each client, so each of these gets a client of its own.
func drawable(ops []porcupine.Operation) []porcupine.Operation {
	ops = slices.Clone(ops)
	end, clients := int64(0), 0
	for _, op := range ops {
		end, clients = max(end, op.Call, op.Return%never), max(clients, op.ClientId)
	}
	for i := range ops {
		if ops[i].Return == never {
			clients++
			ops[i].Return, ops[i].ClientId = end+1, clients
		}
	}
	return ops
}
