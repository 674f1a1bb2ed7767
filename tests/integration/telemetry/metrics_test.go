// Package telemetry tests the traces of nodes, and the metrics of keepers and the broker, on real processes.
package telemetry

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/need"
	"github.com/dsvault/dsv/tests/kit/programs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, check func() error) {
	t.Helper()
	must(t, cluster.Retry(t.Context(), time.Minute, check))
}

// world is a cluster of three nodes, and an HTTP client.
type world struct {
	*cluster.Cluster
	client *http.Client
	token  string
}

func start(t *testing.T, env ...string) *world {
	c, err := cluster.Start(t.Context(), cluster.Options{Dir: t.TempDir(), Nodes: 3, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}, Env: env})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	token, err := c.Token()
	must(t, err)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: c.Roots(), MaxIdleConnsPerHost: 32}}
	t.Cleanup(client.CloseIdleConnections)
	return &world{c, client, string(token.Reveal())}
}

// call returns the body of the answer, or an error if that has another status. A path goes to the first node.
func (w *world) call(status int, method, url, body string, headers ...string) (string, error) {
	if strings.HasPrefix(url, "/") {
		url = "https://" + strings.TrimPrefix(w.Endpoint(0), "https://") + url
		headers = append([]string{"Authorization", "Bearer " + w.token, "Content-Type", "application/json"}, headers...)
	}
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := w.client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != status {
		return "", fmt.Errorf("%s %s: %s, want %d: %s", method, url, resp.Status, status, text)
	}
	return string(text), err
}

func (w *world) expect(t *testing.T, status int, method, url, body string, headers ...string) {
	t.Helper()
	_, err := w.call(status, method, url, body, headers...)
	must(t, err)
}

// withMetrics restarts a process with a metrics port, and returns the port's URL.
func withMetrics(t *testing.T, p *cluster.Process) string {
	ports, err := dev.FreePorts(1)
	must(t, err)
	address := fmt.Sprint("127.0.0.1:", ports[0])
	must(t, p.Stop())
	p.AddArgs("--metrics-listen", address)
	must(t, p.Start())
	return "http://" + address
}

// scrape waits until each pattern matches a line of the metrics, and returns them.
func (w *world) scrape(t *testing.T, url string, patterns ...string) (text string) {
	t.Helper()
	eventually(t, func() (err error) {
		text, err = w.call(200, "GET", url+"/metrics", "")
		for _, pattern := range patterns {
			if err == nil && !regexp.MustCompile("(?m)^"+pattern+"$").MatchString(text) {
				err = fmt.Errorf("no %s in:\n%s", pattern, text)
			}
		}
		return err
	})
	t.Run("promtool", func(t *testing.T) {
		lint := exec.Command(need.Program(t, "promtool"), "check", "metrics")
		lint.Stdin = strings.NewReader(text)
		if out, err := lint.CombinedOutput(); err != nil {
			t.Errorf("promtool: %s", out)
		}
	})
	return text
}

func TestMetricsOfKeeperAndBroker(t *testing.T) {
	t.Parallel()
	w := start(t)
	for _, path := range []string{"/metrics", "/livez", "/readyz", "/v1/sys/health", "/ui", "/ui/", "/ui/main.js"} {
		w.expect(t, 200, "HEAD", path, "")
	}
	w.expect(t, 401, "HEAD", "/metrics", "", "Authorization", "")
	w.expect(t, 404, "HEAD", "/ui/missing.js", "")

	keeper, broker := withMetrics(t, w.Keeper(0)), withMetrics(t, w.Broker())
	eventually(t, func() error {
		_, err := w.call(200, "POST", "/v1/secret/data/app/db", `{"data": {"a": "b"}}`)
		return err
	})
	text := w.scrape(t, keeper, "dsv_keeper_shares 3", "dsv_keeper_shares_stored_total 3", "dsv_keeper_shares_given_total 0")
	text += w.scrape(t, broker, `dsv_broker_requests_total\{kind="produce"\} [1-9].*`, `dsv_broker_connections [1-9].*`,
		`dsv_broker_produce_seconds_total .*[1-9].*`)
	for _, url := range []string{keeper, broker} {
		w.expect(t, 200, "HEAD", url+"/metrics", "")
		w.expect(t, 200, "HEAD", url+"/livez", "")
		w.expect(t, 404, "GET", url+"/v1/share", "")
	}

	page, err := os.ReadFile(programs.InRoot("docs/reference/metrics-keepers.md"))
	must(t, err)
	if documented, served := metricNames(string(page)), metricNames(text); !slices.Equal(documented, served) {
		t.Errorf("documented: %v\nserved: %v", documented, served)
	}
}

func metricNames(text string) []string {
	names := regexp.MustCompile(`\bdsv_[a-z_]+`).FindAllString(text, -1)
	slices.Sort(names)
	return slices.Compact(names)
}
