package client

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	ms    = time.Millisecond
	never = time.Hour
)

// timedNode takes so long for each step, and answers calls with a status, which is 200 if it is 0.
type timedNode struct {
	connect, probe, call time.Duration
	status               int
	unready              bool
}

var (
	working     = timedNode{probe: ms, call: 5 * ms}
	paused      = timedNode{probe: never, call: never}
	unconnected = timedNode{connect: never}
)

type timedCluster struct {
	nodes         []timedNode
	calls, probes atomic.Int32 // that have reached a node
}

func (c *timedCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	node := c.nodes[r.URL.Host[1]-'0']
	trace := httptrace.ContextClientTrace(ctx)
	trace.GetConn("")
	if !sleep.For(ctx, node.connect) {
		return nil, context.Cause(ctx)
	}
	trace.GotConn(httptrace.GotConnInfo{Reused: node.connect == 0})
	count, takes, status := &c.calls, node.call, max(node.status, 200)
	if !strings.HasPrefix(r.URL.Path, "/v1/") {
		count, takes, status = &c.probes, node.probe, 200
	}
	if node.unready && count == &c.probes {
		status = 503
	}
	count.Add(1)
	if !sleep.For(ctx, takes) {
		return nil, context.Cause(ctx)
	}
	if trace.GotFirstResponseByte != nil {
		trace.GotFirstResponseByte()
	}
	w := httptest.NewRecorder()
	w.Header().Set("DSV-Code", "some")
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"operation":%q}`, r.URL.Host)
	return w.Result(), nil
}

func timedClient(t *testing.T, cfg Config, nodes ...timedNode) (*Client, *timedCluster) {
	for i := range nodes {
		cfg.Endpoints = append(cfg.Endpoints, fmt.Sprint("n", i))
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if c.detector != nil {
		c.detector.observeLatency(working.call)
	}
	t.Cleanup(c.Close)
	cluster := &timedCluster{nodes: nodes}
	c.cfg.HTTPClient = &http.Client{Transport: cluster}
	return c, cluster
}

func timedCall(t *testing.T, c *Client, op string) (_ time.Duration, err error) {
	p, _ := dsv.ParsePath("secrets", "K")
	began := time.Now()
	switch op {
	case "get":
		_, err = c.Get(t.Context(), p, nil)
	case "put":
		_, err = c.Put(t.Context(), p, dsv.SecretOf([]byte("v")), nil)
	case "large":
		_, err = c.Put(t.Context(), p, dsv.SecretOf(make([]byte, 64<<10)), nil)
	case "env":
		_, err = c.Env(t.Context(), p.NS, dsv.EnvRequest{Text: []byte("K=enc(v)")}, nil)
	case "mount":
		_, err = c.CreateMount(t.Context(), p.NS, dsv.MountChange{})
	case "token":
		_, err = c.PutSetting(t.Context(), dsv.Setting{Type: "token"})
	case "watch":
		_, err = c.WatchTree(t.Context(), "", "")
	}
	return time.Since(began), err
}

func TestWhichCallsLeaveASilentNode(t *testing.T) {
	late := timedNode{probe: never, call: time.Second}
	busy := timedNode{connect: 300 * ms, probe: 300 * ms, call: 3 * time.Second}
	for name, tt := range map[string]struct {
		op    string
		cfg   Config
		nodes []timedNode
		calls int32
		took  time.Duration
	}{
		"read":                 {"get", Config{}, []timedNode{paused, working}, 2, 84 * ms},
		"write":                {"put", Config{}, []timedNode{paused, working}, 2, 84 * ms},
		"no handshake":         {"env", Config{}, []timedNode{unconnected, working}, 1, 59 * ms},
		"two hang":             {"get", Config{}, []timedNode{unconnected, unconnected, working}, 1, 2059 * ms},
		"no handshake, sealed": {"get", Config{}, []timedNode{unconnected, {unready: true}}, 1, 6050 * ms},
		"the other is sealed":  {"get", Config{}, []timedNode{late, {unready: true}}, 1, time.Second},
		"long call":            {"get", Config{}, []timedNode{{probe: ms, call: 3 * time.Second}, working}, 1, 3 * time.Second},
		"busy cluster":         {"get", Config{}, []timedNode{busy, busy, busy}, 1, 3300 * ms},
		"env":                  {"env", Config{}, []timedNode{late, working}, 1, time.Second},
		"mount":                {"mount", Config{}, []timedNode{late, working}, 1, time.Second},
		"watch":                {"watch", Config{}, []timedNode{late, working}, 1, time.Second},
		"once":                 {"get", Config{Once: true}, []timedNode{late, working}, 1, time.Second},
		"off":                  {"get", Config{HedgeAfter: -1}, []timedNode{late, working}, 1, time.Second},
		"own delay":            {"put", Config{HedgeAfter: 200 * ms}, []timedNode{late, working}, 2, 309 * ms},
		"own delay, long call": {"get", Config{HedgeAfter: ms}, []timedNode{{call: time.Second}, working}, 1, time.Second},
		"not ready":            {"put", Config{}, []timedNode{{probe: ms, call: time.Second, unready: true}, working}, 2, 84 * ms},
		"no key, no handshake": {"token", Config{}, []timedNode{unconnected, working}, 1, 59 * ms},
		"no key":               {"token", Config{}, []timedNode{late, working}, 1, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, cluster := timedClient(t, tt.cfg, tt.nodes...)
			took, err := timedCall(t, c, tt.op)
			if err != nil || cluster.calls.Load() != tt.calls || took != tt.took {
				t.Errorf("%s: %d calls in %s, %v", name, cluster.calls.Load(), took, err)
			}
		})
	}
}

// Only the requests count here: the nodes' one answer does not fit every call.
func TestWhichCallsOverlap(t *testing.T) {
	p, _ := dsv.ParsePath("app", "K")
	value := dsv.SecretOf([]byte("v"))
	for name, tt := range map[string]struct {
		nodes int32 // that get the request
		call  func(context.Context, *Client)
	}{
		"delete": {2, func(ctx context.Context, c *Client) { _, _ = c.Delete(ctx, p, nil) }},
		"list":   {2, func(ctx context.Context, c *Client) { _, _ = c.List(ctx, p.NS, nil) }},
		"login":  {2, func(ctx context.Context, c *Client) { _, _ = c.Login(ctx, dsv.LoginRequest{JWT: value}) }},
		"batch of reads": {2, func(ctx context.Context, c *Client) {
			_, _ = c.Batch(ctx, p.NS, []dsv.Op{{Kind: dsv.OpGet, Key: p.Key}}, nil)
		}},
		"batch of writes": {2, func(ctx context.Context, c *Client) {
			_, _ = c.Batch(ctx, p.NS, []dsv.Op{{Kind: dsv.OpPut, Key: p.Key, Value: value}}, nil)
		}},
		"env that only reads": {2, func(ctx context.Context, c *Client) {
			_, _ = c.Env(ctx, p.NS, dsv.EnvRequest{Text: []byte("K=secret(K)")}, nil)
		}},
		"audit":        {1, func(ctx context.Context, c *Client) { _, _ = c.AuditVerify(ctx) }},
		"child token":  {1, func(ctx context.Context, c *Client) { _, _ = c.CreateChildToken(ctx, time.Hour) }},
		"limits":       {1, func(ctx context.Context, c *Client) { _, _ = c.SetLimits(ctx, p.NS, dsv.LimitsChange{}, nil) }},
		"status":       {1, func(ctx context.Context, c *Client) { _, _ = c.Status(ctx) }},
		"store verify": {1, func(ctx context.Context, c *Client) { _, _ = c.VerifyStore(ctx) }},
		"raw": {1, func(ctx context.Context, c *Client) {
			_, _, _ = c.Raw(ctx, RawRequest{Method: http.MethodGet, Path: "/v1/ns/app/secrets/K"})
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, cluster := timedClient(t, Config{}, timedNode{probe: never, call: time.Second}, working)
			tt.call(t.Context(), c)
			if got := cluster.calls.Load(); got != tt.nodes {
				t.Errorf("%s reaches %d nodes, want %d", name, got, tt.nodes)
			}
		})
	}
}

func TestANewClientLeavesAHungNode(t *testing.T) {
	for first, want := range map[timedNode]time.Duration{paused: 234 * ms, unconnected: 159 * ms} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := timedClient(t, Config{}, first, working)
			c.detector = newDetector(c)
			if took, err := timedCall(t, c, "get"); err != nil || took != want {
				t.Errorf("it took %s, want %s: %v", took, want, err)
			}
		})
	}
}

func TestConcurrentCallsShareProbesAndRemember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cluster := timedClient(t, Config{}, paused, timedNode{probe: ms, call: 5 * ms, status: 404})
		var calls sync.WaitGroup
		for range 64 {
			calls.Go(func() {
				for _, want := range []time.Duration{84 * ms, 5 * ms} {
					if took, err := timedCall(t, c, "get"); took != want || dsv.KindOf(err) != dsv.KindNotFound {
						t.Errorf("took %s, want %s: %v", took, want, err)
					}
				}
			})
		}
		calls.Wait()
		if n := cluster.probes.Load(); n != 2 {
			t.Errorf("%d probes", n)
		}
	})
}

func TestOutcomeOfTwoTriesOfAWrite(t *testing.T) {
	const silence = 0
	for _, tt := range []struct{ one, other, want int }{
		{200, 409, 200}, {200, 403, 200}, {200, 503, 200}, {200, 504, 200}, {200, silence, 200},
		{409, 409, 409}, {409, 503, 409}, {409, silence, 409}, {403, 403, 403}, {403, 503, 403},
		{403, silence, 504}, {403, 504, 504}, {507, 504, 504}, {503, silence, 504}, {504, 504, 504}, {504, silence, 504},
	} {
		for _, statuses := range [][]int{{tt.one, tt.other}, {tt.other, tt.one}} {
			for _, second := range []time.Duration{5 * ms, 2 * time.Second} {
				synctest.Test(t, func(t *testing.T) {
					nodes := []timedNode{{probe: never, call: time.Second}, {probe: ms, call: second}}
					for i, status := range statuses {
						nodes[i].status = status
						if status == silence {
							nodes[i].call = never
						}
					}
					c, _ := timedClient(t, Config{Timeout: 5 * time.Second}, nodes...)
					_, err := timedCall(t, c, "put")
					if (err == nil) != (tt.want == 200) || err != nil && dsv.KindOf(err) != dsv.KindOfStatus(tt.want) {
						t.Fatalf("%v, the second in %s: %v", statuses, second, err)
					}
					if tt.one == 504 && dsv.AsError(err).Operation != "" {
						t.Errorf("%v: the error names the operation of one of two open tries", statuses)
					}
				})
			}
		}
	}
}
