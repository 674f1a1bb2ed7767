package sim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The first k nodes have a write and a revocation that Kafka then loses. The others never read these, the last one
// on purpose, and it appends barriers in their place. The rebuild must not drop them by itself, and keeps them with --trust.
func TestWhatKOutvotedNodesHaveIsKept(t *testing.T) {
	long.Only(t)
	for _, q := range []dsv.Quorum{{N: 4, K: 2, W: 3}, {N: 7, K: 3, W: 5}} {
		t.Run(fmt.Sprint(q.N), func(t *testing.T) {
			withQuorum(t, q, 1, func(w *world) {
				ctx, path, token := context.Background(), simPath("DB"), auth.NewToken()
				w.put(0, path, "old")
				made, err := auth.Issue(token, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"read"}})
				w.must(err)
				w.administer(made)
				time.Sleep(3 * time.Second)
				synctest.Wait()
				broker, before := filepath.Join(w.dir, "broker0"), filepath.Join(w.dir, "before")
				w.must(os.CopyFS(before, os.DirFS(broker)))
				for i := q.K; i < q.N; i++ {
					w.net.CutBoth(host(i), brokerHost)
				}
				w.put(0, path, "new")
				w.administer(auth.Revocation(token.ID))
				time.Sleep(100 * time.Millisecond)

				w.cutLog()
				w.must(w.broker.Close())
				w.must(os.RemoveAll(broker))
				w.must(os.Rename(before, broker))
				w.startBroker()
				for i := q.K; i < q.N; i++ {
					w.net.Reset(host(i), brokerHost)
					w.net.HealBoth(host(i), brokerHost)
				}
				time.Sleep(2 * time.Second)
				for _, p := range []dsv.Partition{0, commitlog.Control} {
					for range 6 {
						short, cancel := context.WithTimeout(ctx, 2*time.Second)
						_, _ = w.nodes[q.N-1].replica().Appender.Barrier(short, p) // the first ones may find no connection
						cancel()
					}
				}
				for i := range q.N {
					w.net.Reset(host(i), brokerHost)
				}
				w.healLog()
				w.restartFor(20 * time.Second)

				how, said := rebuild.Options{Close: true}, new(strings.Builder)
				err = w.rebuildLog(said, how)
				how.Trust = []string{"n1", "n2", "n3"}[:q.K]
				for tries := 0; err != nil && tries < 2; tries++ {
					w.restartFor(5 * time.Second)
					how.Newest = tries > 0
					err = w.rebuildLog(said, how)
				}
				w.must(err)
				w.restartFor(30 * time.Second)
				c, s, _ := w.session(q.N - 1)
				f, err := c.Secrets.Get(ctx, s, path, dsv.ReadOptions{})
				if _, refused := c.Auth.Authenticate(ctx, token.Text()); string(f.Value.Reveal()) != "new" || refused == nil {
					w.t.Errorf("the secret is %q, %v; the revoked token: %v\n%s", f.Value.Reveal(), err, refused, said)
				}
			})
		})
	}
}
