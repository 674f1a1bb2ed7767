package telemetry

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/base/lists"
)

// collector takes OTLP over HTTP.
type collector struct {
	refuses atomic.Bool

	mu    sync.Mutex
	raw   []byte
	spans map[string]span // by their ids
}

type span struct {
	*tracepb.Span
	node string
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	var data tracepb.TracesData
	addressed := r.URL.Path == "/v1/traces" && r.Header.Get("Api-Key") == "key"
	if c.refuses.Load() || !addressed || proto.Unmarshal(body, &data) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.raw = append(c.raw, body...)
	for _, batch := range data.ResourceSpans {
		var node string
		for _, attribute := range batch.Resource.Attributes {
			if attribute.Key == "service.instance.id" {
				node = attribute.Value.GetStringValue()
			}
		}
		for _, s := range batch.ScopeSpans[0].Spans {
			c.spans[string(s.SpanId)] = span{s, node}
		}
	}
}

// edges returns "parent > child at node" for each span of a trace.
func (c *collector) edges(trace int) (edges []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spans {
		if hex.EncodeToString(s.TraceId) == fmt.Sprintf("%032x", trace) {
			edges = append(edges, c.spans[string(s.ParentSpanId)].GetName()+" > "+s.Name+" at "+s.node)
		}
	}
	return edges
}

// await waits until a trace has each edge, or one of its alternatives between bars.
func (c *collector) await(t *testing.T, trace int, want ...string) {
	t.Helper()
	eventually(t, func() error {
		edges := c.edges(trace)
		for _, edge := range want {
			if !slices.ContainsFunc(strings.Split(edge, "|"), func(e string) bool { return slices.Contains(edges, e) }) {
				return fmt.Errorf("trace %d lacks %q: %q", trace, edge, edges)
			}
		}
		return nil
	})
}

func (c *collector) got(text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return bytes.Contains(c.raw, []byte(text))
}

func inTrace(trace int) []string {
	return []string{"Traceparent", fmt.Sprintf("00-%032x-%016x-01", trace, 1), "Tracestate", "a=hidden", "X-Request-Id", "hidden"}
}

func TestTraces(t *testing.T) {
	t.Parallel()
	c := &collector{spans: map[string]span{}}
	server := httptest.NewServer(c)
	t.Cleanup(server.Close)
	w := start(t, "DSV_TRACES_ENDPOINT="+server.URL, "OTEL_EXPORTER_OTLP_HEADERS=api-key=key", "OTEL_BSP_SCHEDULE_DELAY=20")
	const (
		secret = "/v1/ns/hidden/secrets/hidden"
		value  = `{"text": "hidden"}`
		post   = "POST /v1/ns/{ns}/secrets/{key}"
		get    = "GET /v1/ns/{ns}/secrets/{key}"
	)
	write := []string{
		post + " > split at n1", post + " > stage at n1", post + " > log commit at n1",
		"stage > holder stage at n1", "stage > holder stage at n2", "stage > holder stage at n3",
	}
	w.expect(t, 201, "POST", secret, value, inTrace(1)...)
	c.await(t, 1, write...)
	w.expect(t, 200, "GET", secret, "", inTrace(2)...)
	c.await(t, 2, get+" > gather at n1", "gather > holder fetch at n1", "gather > holder fetch at n2|gather > holder fetch at n3")
	w.expect(t, 404, "GET", secret+"_missing", "")
	w.expect(t, 200, "POST", "/v1/secret/data/hidden/hidden2", `{"data": {"hidden": "hidden"}}`)

	// People search for values that have leaked, and a refusal may repeat its input.
	for i, search := range []struct {
		route, query string
		status       int
	}{
		{"/v1/audit/events", "caller=hidden&namespace=hidden&key=hidden", 200},
		{"/v1/audit/records", "caller=hidden&namespace=hidden/hidden", 200},
		{"/v1/audit/reads", "caller=hidden&by=secret", 200},
		{"/v1/audit/events", "operation=hidden&outcome=hidden&after=hidden&since=hidden", 400},
		{"/v1/audit/reads", "hidden=hidden", 400},
		{"/v1/tokens", "where=name%3Dhidden", 200},
		{"/v1/ns", "below=hidden", 200},
	} {
		w.expect(t, search.status, "GET", search.route+"?"+search.query, "", inTrace(10+i)...)
		c.await(t, 10+i, " > GET "+search.route+" at n1")
	}

	// A read of the present instant makes an idle log move its clock.
	eventually(t, func() error {
		w.expect(t, 200, "GET", secret+"?at="+time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), "", inTrace(3)...)
		if !slices.Contains(c.edges(3), get+" > log barrier at n1") {
			return errors.New("no read has waited for the log")
		}
		return nil
	})

	// Writes that share messages and a record still have whole traces of their own.
	first := 100
	eventually(t, func() error {
		errs := make([]error, 16)
		lists.Parallel(errs, func(i int, _ error) {
			_, errs[i] = w.call(201, "POST", fmt.Sprint(secret, first+i), value, inTrace(first+i)...)
		})
		must(t, errors.Join(errs...))
		for i := range errs {
			c.await(t, first+i, write...)
		}
		first += len(errs)
		if !c.got("dsv.group.size") {
			return errors.New("no writes have formed a group")
		}
		return nil
	})
	for text, want := range map[string]bool{"hidden": false, w.token: false, "/readyz": false, "not_found": true, "dsv.log.offset": true} {
		if c.got(text) != want {
			t.Errorf("the collector got %q: %v", text, !want)
		}
	}

	for _, line := range []string{"spans are dropped", "takes spans again"} {
		c.refuses.Store(!c.refuses.Load())
		eventually(t, func() error {
			w.expect(t, 200, "GET", secret, "")
			if !w.Node(0).HasPrinted(line) {
				return fmt.Errorf("n1 has not logged %q", line)
			}
			return nil
		})
	}
}
