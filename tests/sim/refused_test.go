package sim

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The log hangs again and again, while bursts of writes begin just before and after. Each write has a namespace of its
// own, which every node must go on serving if the write is answered with 503 (I18).
func TestAWriteAnsweredWith503BlocksNoRead(t *testing.T) {
	withPartitions(t, 2, func(w *world) {
		rnd := rand.New(rand.NewPCG(*seed, 18))
		refused := 0
		for round := range long.Choose(3, 40) {
			paths := make([]dsv.Path, 8)
			for i := range paths {
				paths[i] = pathOf(fmt.Sprintf("hang/r%d-%d", round, i), "K")
				w.put(i%2, paths[i], "old")
			}
			time.Sleep(time.Duration(rnd.IntN(400)) * time.Millisecond)
			time.AfterFunc(20*time.Millisecond, w.cutLog)
			answers := make([]error, len(paths))
			var writers sync.WaitGroup
			for i, p := range paths {
				begins := time.Duration(rnd.IntN(pick(rnd, []int{40, 300, 1500}))) * time.Millisecond
				op := dsv.Op{Kind: pick(rnd, []dsv.OpKind{dsv.OpPut, dsv.OpDelete}), Key: p.Key}
				if op.HasValue() {
					op.Value = dsv.SecretOf([]byte(pick(rnd, []string{"old", "new"})))
					op.TTLSeconds = 3600
				}
				writers.Go(func() {
					time.Sleep(begins)
					answers[i] = w.write(i%2, p.NS, op)
				})
			}
			writers.Wait()
			time.Sleep(2 * time.Second)
			for i, p := range paths {
				if dsv.KindOf(answers[i]) == dsv.KindUnavailable {
					refused++
					w.mustServeAsBefore(rnd.IntN(len(w.nodes)), p, answers[i])
				}
			}
			w.healLog()
			for i := range 2 {
				w.eventually(time.Minute, func() error {
					return w.write(i, paths[0].NS, dsv.Op{Kind: dsv.OpPut, Key: paths[0].Key, Value: dsv.SecretOf([]byte("back")), Force: true})
				})
			}
			time.Sleep(5 * time.Second)
		}
		if refused == 0 {
			t.Error("no write was answered with 503")
		}
	})
}

// mustServeAsBefore reads the whole namespace of a secret at a node, as dsvctl run does.
func (w *world) mustServeAsBefore(node int, p dsv.Path, refusal error) {
	c, s, _ := w.session(node)
	env, err := c.Secrets.Environment(w.t.Context(), s, p.NS, true)
	if err != nil || len(env.Secrets) != 1 || string(env.Secrets[0].Value.Reveal()) != "old" {
		w.t.Errorf("the write of %v got %q, and a read gets %d secrets and %v", p, refusal, len(env.Secrets), err)
	}
}
