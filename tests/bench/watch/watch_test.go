// Package watch measures what many watchers of a large namespace cost, on five real nodes.
package watch

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/bench/usage"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

var (
	bin      = flag.String("bin", "", "folder with dsvnode and dsvctl (default: those of the working tree)")
	watchers = flag.Int("watchers", 1000, "number of watchers, which share one token and ask one node")
	secrets  = flag.Int("secrets", 10_000, "number of secrets in the namespace")
	idle     = flag.Duration("idle", 11*time.Second, "how long the processor time is measured")
)

// patience is how long a watcher may take to hear of a change before it counts as not told.
const patience = 5 * time.Second

var (
	changed     = crypt.Must(dsv.ParsePath("shop/base", "CHANGED"))
	environment = crypt.Must(dsv.ParseNamespace("shop/prod"))
)

// watchFunc watches until it fails. It calls got after each response, with the number of changes in it.
type watchFunc func(s *site, ctx context.Context, got func(changes int)) error

// BenchmarkWatchers reports for each kind of watch how long the last watcher waits for a change, counted from the start
// of the write, and the share of a core that the idle watchers add to all nodes together.
func BenchmarkWatchers(b *testing.B) {
	s := start(b)
	for _, kind := range []struct {
		name  string
		watch watchFunc
	}{
		{"stream", (*site).stream},
		{"poll", (*site).poll},
		{"environment", (*site).pollEnvironment},
		{"tree", (*site).pollTree},
		{"end-to-end", (*site).pollEndToEnd},
	} {
		b.Run(kind.name, func(b *testing.B) { s.measure(b, kind.watch) })
	}
}

// site is a cluster with the namespace that is watched.
type site struct {
	*cluster.Cluster
	writer   *client.Client
	ordinary client.Config
	endToEnd client.Config
	unloaded float64 // the nodes' share of a core without watchers
}

func start(b *testing.B) *site {
	c := crypt.Must(cluster.Start(b.Context(), cluster.Options{Dir: b.TempDir(), Bin: *bin}))
	b.Cleanup(func() { _ = c.Close() })
	s := &site{Cluster: c, writer: crypt.Must(c.LongTimeoutClient()), endToEnd: crypt.Must(c.EndToEnd(b.Context()))}
	s.ordinary = client.Config{Endpoints: c.Endpoints()[:1], Token: crypt.Must(c.Token()), CAFile: c.Layout().CACert(), Once: true}
	var ops []dsv.Op
	for i := range *secrets {
		key := crypt.Must(dsv.ParseKey(fmt.Sprint("KEY_", i)))
		ops = append(ops, dsv.Op{Kind: dsv.OpCreate, Key: key, Value: dsv.SecretOf(make([]byte, 40))})
		if len(ops) == dsv.MaxBatchOps || i == *secrets-1 {
			crypt.Must(s.writer.Batch(b.Context(), changed.NS, ops, nil))
			ops = nil
		}
	}
	time.Sleep(*idle / 2)
	s.unloaded = s.shareOfCore()
	return s
}

func (s *site) shareOfCore() float64 {
	var pids []int
	for i := range s.Nodes() {
		pids = append(pids, s.Node(i).PID())
	}
	before := usage.CPU(pids...)
	time.Sleep(*idle)
	return (usage.CPU(pids...) - before).Seconds() / idle.Seconds()
}

func (s *site) measure(b *testing.B, watch watchFunc) {
	ctx, cancel := context.WithCancel(b.Context())
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	var told, dropped atomic.Int64
	for range *watchers {
		connected := make(chan struct{})
		markConnected := sync.OnceFunc(func() { close(connected) })
		group.Go(func() {
			defer markConnected()
			err := watch(s, ctx, func(changes int) {
				markConnected()
				told.Add(int64(changes))
			})
			if ctx.Err() == nil && dropped.Add(1) == 1 {
				b.Log("the first watcher that was dropped:", err)
			}
		})
		<-connected
	}
	time.Sleep(time.Second)
	cost := s.shareOfCore() - s.unloaded

	var slowest time.Duration
	fewest := int64(*watchers)
	for b.Loop() {
		told.Store(0)
		began := time.Now()
		crypt.Must(s.writer.Put(ctx, changed, dsv.SecretOf([]byte(began.String())), nil))
		for told.Load() < int64(*watchers) && time.Since(began) < patience {
			time.Sleep(5 * time.Millisecond)
		}
		slowest = max(slowest, time.Since(began))
		fewest = min(fewest, told.Load())
	}
	b.ReportMetric(100*cost, "%core-idle")
	b.ReportMetric(slowest.Seconds()*1000, "ms-slowest")
	b.ReportMetric(float64(fewest), "told")
	b.ReportMetric(float64(dropped.Load()), "dropped")
}

func (s *site) stream(ctx context.Context, got func(int)) error {
	url := s.Endpoint(0) + "/v1/ns/" + strings.ReplaceAll(changed.NS.String(), "/", "%2F") + "/watch"
	request := crypt.Must(http.NewRequestWithContext(ctx, http.MethodGet, url, nil))
	request.Header.Set("Authorization", "Bearer "+string(s.ordinary.Token.Reveal()))
	response, err := (&http.Transport{TLSClientConfig: s.Roots()}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	changes := 0
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		switch field, _, _ := strings.Cut(lines.Text(), ":"); field {
		case "data":
			changes++
		case "id":
			got(changes)
			changes = 0
		}
	}
	return fmt.Errorf("the stream of the status %d has ended", response.StatusCode)
}

func (s *site) poll(ctx context.Context, got func(int)) error {
	return pollNamespace(ctx, crypt.Must(client.New(s.ordinary)), got)
}

func (s *site) pollEndToEnd(ctx context.Context, got func(int)) error {
	return pollNamespace(ctx, crypt.Must(e2e.New(s.endToEnd)), got)
}

func pollNamespace(ctx context.Context, c *client.Client, got func(int)) error {
	defer c.Close()
	seen, err := c.Watch(ctx, changed.NS, "", nil)
	for err == nil {
		got(len(seen.Changes))
		seen, err = c.Watch(ctx, changed.NS, "", &seen)
	}
	return err
}

func (s *site) pollEnvironment(ctx context.Context, got func(int)) error {
	return s.pollWithCursor(got, func(c *client.Client, cursor string) ([]dsv.Name, string, error) {
		seen, err := c.WatchEnvironment(ctx, environment, []dsv.Namespace{changed.NS}, cursor)
		return seen.Changes, seen.Cursor, err
	})
}

func (s *site) pollTree(ctx context.Context, got func(int)) error {
	return s.pollWithCursor(got, func(c *client.Client, cursor string) ([]dsv.Name, string, error) {
		seen, err := c.WatchTree(ctx, "shop", cursor)
		return seen.Changes, seen.Cursor, err
	})
}

func (s *site) pollWithCursor(got func(int), poll func(*client.Client, string) ([]dsv.Name, string, error)) error {
	c := crypt.Must(client.New(s.ordinary))
	defer c.Close()
	changes, cursor, err := poll(c, "")
	for err == nil {
		got(len(changes))
		changes, cursor, err = poll(c, cursor)
	}
	return err
}
