package compat

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

const metricPattern = `dsv_[a-z0-9_]+`

// The sources also have the metrics that a node shows only in a bad state. TestData compares the types and labels
// that running nodes show.
func TestMetricNames(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		return literals(t, old, metricPattern).without(literals(t, release.Tree, metricPattern))
	})
}

func TestMetricComparisonCanFail(t *testing.T) {
	const page = "# TYPE dsv_state gauge\ndsv_state{state=\"ok\",code=\"200\"} 1\n# TYPE dsv_shards gauge\ndsv_shards 3\n"
	for _, c := range []struct{ from, to, want string }{
		{"dsv_shards", "dsv_parts", "dsv_shards"},
		{"dsv_state gauge", "dsv_state counter", "dsv_state is a gauge"},
		{"code=", "status=", "dsv_state has the label code"},
		{`"ok"`, `"fine"`, `dsv_state has state="ok"`},
	} {
		expectBreak(t, parseMetrics(page).without(parseMetrics(strings.ReplaceAll(page, c.from, c.to))), c.want)
	}
}

// watchMetrics scrapes the old nodes. The check is that the tree's nodes have the same metrics, once they have served
// the same requests.
func (old *oldCluster) watchMetrics(t *testing.T) check {
	t.Helper()
	before := parseMetrics(scrape(t, old.Cluster))
	if !before["dsv_http_request_duration_seconds_count has the label route"] {
		t.Fatalf("the old metrics were not understood: %v", before)
	}
	return check{"metrics", func(t *testing.T) {
		report(t, before.without(parseMetrics(scrape(t, old.Cluster))))
	}}
}

// scrape returns the metrics pages of all nodes of c, one after the other.
func scrape(t *testing.T, c *cluster.Cluster) string {
	t.Helper()
	var pages strings.Builder
	for _, endpoint := range c.Endpoints() {
		request(t, c, http.MethodGet, endpoint+"/livez", "") // Clients ask for it only when a node is slow.
		status, page := request(t, c, http.MethodGet, endpoint+"/metrics", "")
		if status != http.StatusOK {
			t.Fatalf("%s/metrics: %d %s", endpoint, status, page)
		}
		pages.WriteString(page)
	}
	return pages.String()
}

var (
	typeLine   = regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`)
	sampleLine = regexp.MustCompile(`(?m)^(\w+)(\{.*\})? \S+$`)
	labelPair  = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// parseMetrics returns the names, types and labels in Prometheus' text format, and the label values that a query
// would select by.
func parseMetrics(text string) facts {
	found := facts{}
	for _, match := range typeLine.FindAllStringSubmatch(text, -1) {
		found[match[1]+" is a "+match[2]] = true
	}
	for _, sample := range sampleLine.FindAllStringSubmatch(text, -1) {
		name := sample[1]
		found[name] = true
		for _, label := range labelPair.FindAllStringSubmatch(sample[2], -1) {
			found[name+" has the label "+label[1]] = true
			// The version changes with each release, and the status codes with the timing of a run.
			if label[1] != "version" && label[1] != "code" {
				found[name+" has "+label[0]] = true
			}
		}
	}
	return found
}
