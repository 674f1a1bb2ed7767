package deploy

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// watched is a cluster of five nodes with a Prometheus, which is set up as docs/operate/monitoring.md says.
type watched struct {
	*cluster.Cluster
	t           *testing.T
	prometheus  string // its address
	backupToken string // its file
}

func startCluster(t *testing.T, dir string) *watched {
	c, err := cluster.Start(t.Context(), cluster.Options{Dir: dir, Partitions: 2, Drain: time.Millisecond})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return &watched{Cluster: c, t: t}
}

func watch(t *testing.T) *watched {
	dir := t.TempDir()
	w := startCluster(t, dir)
	w.ctl("token", "create", "--name", "prometheus", "--prefix", "/", "--verb", "observe", "--out", filepath.Join(dir, "prometheus.token"))
	must(t, os.WriteFile(filepath.Join(dir, "alerts.yml"), read(t, "deploy/prometheus/alerts.yml"), 0o600))
	config := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(read(t, "docs/operate/monitoring.md"))[1]
	config = fmt.Appendf(nil, "global: {evaluation_interval: 1s}\n%s", strings.NewReplacer("/etc/prometheus/ca.crt", w.Layout().CACert(), "/etc/prometheus", dir, "15s", scrapeEvery.String(),
		`"vault1.example.com:8400", "vault2.example.com:8400"`, strings.ReplaceAll(strings.Join(w.Endpoints(), ","), "https://", "")).Replace(string(config)))
	must(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), config, 0o600))
	ports, err := dev.FreePorts(1)
	must(t, err)
	w.prometheus = fmt.Sprint("127.0.0.1:", ports[0])
	cmd := exec.CommandContext(t.Context(), "prometheus", "--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(dir, "series"),
		"--web.listen-address", w.prometheus, "--log.level", "error")
	cmd.Stderr = os.Stderr
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return w
}

func (w *watched) ctl(args ...string) { w.t.Helper(); run(w.t, w.Ctl(w.t.Context(), args...)) }

// query returns one label of each series that Prometheus answers with, sorted and without repeats.
func (w *watched) query(q, label string) (values []string, err error) {
	resp, err := http.PostForm("http://"+w.prometheus+"/api/v1/query", url.Values{"query": {q}})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var answer struct {
		Error string
		Data  struct {
			Result []struct{ Metric map[string]string }
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Error != "" {
		return nil, fmt.Errorf("%s: %v %s", q, err, answer.Error)
	}
	for _, r := range answer.Data.Result {
		values = append(values, r.Metric[label])
	}
	slices.Sort(values)
	return slices.Compact(values), nil
}

// metrics returns /metrics of the first node.
func (w *watched) metrics() (string, error) { return w.get("/metrics") }

var exitCodes = map[string]int{dsv.Healthy: 0, dsv.Degraded: 6, dsv.ReadOnly: 6, dsv.Unavailable: 7, dsv.KeyAtRisk: 8}

// shows expects the causes on every surface of the first node, then the state, and then these alerts and no others.
// They need not have waited their time: alerts_test.yml tests that.
func (w *watched) shows(what, causes, state, alerts string) {
	w.t.Helper()
	w.finds(what, causes, w.surfaces())
	w.reaches(what, state)
	w.alerts(what, alerts)
}

// reaches waits until dsvctl and the metrics of the first node show a state.
func (w *watched) reaches(what, state string) {
	w.t.Helper()
	err := cluster.Retry(w.t.Context(), time.Minute, func() error {
		status := w.Ctl(w.t.Context(), "status", "--addr", w.Endpoint(0))
		said, _ := status.CombinedOutput()
		if !strings.Contains(string(said), strings.ToUpper(state)) || status.ProcessState.ExitCode() != exitCodes[state] {
			return fmt.Errorf("dsvctl status ends with %v:\n%s", status.ProcessState, said)
		}
		if text, err := w.metrics(); !strings.Contains(text, fmt.Sprintf("dsv_cluster_state{state=%q} 1", state)) {
			return cmp.Or(err, errors.New("the metrics have another state"))
		}
		return nil
	})
	if err != nil {
		w.t.Fatalf("%s: %v", what, err)
	}
}

func (w *watched) alerts(what, names string) {
	w.t.Helper()
	want := slices.Sorted(strings.FieldsSeq(names))
	err := cluster.Retry(w.t.Context(), time.Minute, func() error {
		// Others write to this disk too, so its trend says nothing. DSVImpaired takes seven minutes. And
		// one failed request would keep DSVRequestsFail waiting for five minutes.
		got, err := w.query(`ALERTS{alertname!~"DSVDiskFillsUp|DSVImpaired|DSVRequestsFail"} or label_replace(absent(up), "alertname", "nothing is scraped yet", "", "")`, "alertname")
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("the alerts are %q, not %q", got, want)
		}
		return err
	})
	if err != nil {
		w.t.Fatalf("%s: %v", what, err)
	}
}

// heals gives the cluster its time to recover. From then on, all findings must end as quickly as they came.
func (w *watched) heals() {
	w.t.Helper()
	w.reaches("mended", dsv.Healthy)
	w.shows("  and mended", "", dsv.Healthy, "")
}

// each does something to some processes.
func (w *watched) each(do func(*cluster.Process) error, kind func(int) *cluster.Process, which ...int) {
	w.t.Helper()
	for _, i := range which {
		must(w.t, do(kind(i)))
	}
}

// Real processes are brought into each state. dsvctl, the metrics and the alerts must show it, and its end.
func TestStates(t *testing.T) {
	needTools(t)
	w, ctx := watch(t), t.Context()
	kill, start := (*cluster.Process).Kill, (*cluster.Process).Start
	w.heals()

	w.each(kill, w.Node, 4)
	w.shows("a node is down", "member-down:degraded", dsv.Degraded, "DSVNodeDown DSVNotHealthy")
	t.Run("names", w.checkNames)                           // Some metrics exist only with a finding.
	must(t, cluster.Retry(ctx, time.Minute, func() error { // the node that is down misses it
		return w.Ctl(ctx, "secret", "put", "-n", "app", "MISSED", "@files_test.go").Run()
	}))
	w.each(kill, w.Node, 3)
	w.shows("two are down", "member-down:read-only", dsv.ReadOnly, "DSVNodeDown DSVNotHealthy DSVReadOnly DSVNoMargin")
	w.each(kill, w.Node, 2)
	w.shows("three are down", "member-down:unavailable", dsv.Unavailable, "DSVNodeDown DSVNotHealthy DSVUnavailable DSVNoMargin")
	w.each(start, w.Node, 4)
	must(t, w.WaitReady(ctx, 4))
	w.shows("one is back, with a hole", "member-down:unavailable member-empty:degraded", dsv.Unavailable, "DSVNodeDown DSVNotHealthy DSVUnavailable DSVNoMargin DSVMissingShards")
	w.each(start, w.Node, 2, 3)
	w.heals()

	w.each(kill, w.Keeper, 0)
	w.shows("a keeper is down", "keeper-down:key-at-risk", dsv.KeyAtRisk, "DSVKeyAtRisk DSVNotHealthy")
	w.each(kill, w.Keeper, 1, 2)
	w.shows("all keepers are down", "keeper-down:key-at-risk", dsv.KeyAtRisk, "DSVKeyAtRisk DSVNotHealthy")
	w.says(`no keeper answers .*\n.*\n.*Do not restart a node`, "status")
	w.each(start, w.Keeper, 0, 1, 2)
	w.heals()

	must(t, w.PauseLog())
	w.shows("Kafka is silent", "log-down:read-only", dsv.ReadOnly, "DSVReadOnly DSVLogUnavailable DSVNotHealthy")
	must(t, w.ResumeLog())
	w.heals()

	operator, err := identity.Load(setup.Identity(w.Layout().Operator()))
	must(t, err)
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		return (&tls.Dialer{Config: operator.BrokerTLS("127.0.0.1")}).DialContext(ctx, network, addr)
	}
	must(t, faults.Alter(ctx, commitlog.Config{Brokers: w.Topology().Log.Brokers, Dial: dial}, "test.log", "retention.ms", "864000000"))
	w.shows("the retention is changed", "topics-changed:degraded", dsv.Degraded, "DSVLogMisconfigured DSVAlarm DSVNotHealthy")
	w.ctl("init", "--dir", w.Layout().Dir)
	w.heals()

	file := w.Layout().NodeConfig(w.NodeID(0))
	config, err := os.ReadFile(file)
	must(t, err)
	restartWith := func(config []byte) {
		must(t, errors.Join(w.Node(0).Stop(), os.WriteFile(file, config, 0o600), w.Node(0).Start(), w.WaitReady(ctx, 0)))
	}
	free, err := disk.Free(w.DataDir(0))
	must(t, err)
	restartWith(fmt.Appendf(slices.Clone(config), "limits: {free_floor_bytes: %d}\n", free*2/3))
	w.shows("a disk is low", "disk-fills-up:degraded", dsv.Degraded, "DSVDiskLow DSVNotHealthy")
	restartWith(config)
	w.heals()

	const maxAge = 25 * time.Second
	due := time.After(maxAge)
	w.backUp("n1", "n2", "n3", "n4")
	restartWith(fmt.Appendf(slices.Clone(config), "backup: {max_age: %v}\n", maxAge))
	w.says(`newest complete set is \w+ old`, "status", "--addr", w.Endpoint(0))
	<-due
	w.shows("backups have stopped", "backup-old:warning", dsv.Healthy, "DSVBackupOld DSVWarning")
	w.backUp("n1", "n2", "n3", "n4", "n5") // A spare must remain when n1 forgets its own with its disk.
	w.heals()

	must(t, errors.Join(w.Node(0).Stop(), os.RemoveAll(w.DataDir(0)), os.WriteFile(file, config, 0o600), w.Node(0).Start()))
	must(t, cluster.Retry(ctx, time.Minute, func() error {
		text, _ := w.get("/readyz?verbose")
		if strings.Contains(text, "log rebuild") || strings.Contains(text, "dsvctl init") {
			t.Fatalf("a new disk gets the advice for a disaster:\n%s", text)
		}
		if !strings.HasSuffix(text, "\nok\n") {
			return errors.New(text)
		}
		return nil
	}))
	w.heals()

	must(t, w.LoseLog(ctx))
	w.shows("the topics are gone", "topics-gone:read-only", dsv.ReadOnly, "DSVReadOnly DSVLogUnavailable DSVAlarm DSVNotHealthy")
	w.ctl("log", "rebuild", "--yes", "--dir", w.Layout().Dir, "--with", filepath.Join(w.Layout().Dir, "operator-1.key"))
	w.reaches("the log is rebuilt", dsv.Healthy)
	w.alerts("the backups are from the old log", "DSVBackupOld DSVWarning")
	w.backUp("n1", "n2", "n3", "n4")
	w.heals()

	must(t, errors.Join(w.PowerOff(), w.PowerOn(ctx)))
	w.finds("all are sealed", "root-key-missing:degraded", w.quietSurfaces()) // A sealed node can verify no token.
	w.alerts("all are sealed", "DSVDown")
	unseal := func(name string) {
		must(t, cluster.Retry(ctx, time.Minute, func() error { return w.Ctl(ctx, "unseal", w.Layout().CustodianKey(name)).Run() }))
	}
	unseal("person-1")
	w.says(`^UNAVAILABLE.*\n  (\S+, ){4}\S+\n.*needs 1 more key custodian`, "status", "--timeout", "1s")
	unseal("person-2")
	w.heals()

	renew := func(life string) {
		w.ctl("certs", "renew", "--dir", w.Layout().Dir, "--certificate-life", life)
		w.each((*cluster.Process).Hangup, w.Keeper, 0, 1, 2)
		w.each((*cluster.Process).Hangup, w.Node, 0, 1, 2, 3, 4)
	}
	renew("2m")
	w.shows("certificates end soon", "certificate-expires:warning", dsv.Healthy, "DSVCertificateEnds DSVWarning")
	renew("365d")
	// A node sees a peer's new certificate only after their connection was replaced and checked again. The runbook
	// promises a minute for that.
	patient := w.quietSurfaces()
	for i := range patient {
		patient[i].delay = time.Minute - showWithin
	}
	w.finds("certificates are renewed", "", patient)
	w.heals()
}

// checkNames holds the alerts, the dashboard and the page against the metrics that a node has.
func (w *watched) checkNames(t *testing.T) {
	for _, q := range queries(t) {
		must(t, cluster.Retry(t.Context(), time.Minute, func() error { // a rate needs two scrapes, and requests
			_ = w.Ctl(t.Context(), "secret", "list", "-n", "app", "--addr", w.Endpoint(0)).Run()
			series, err := w.query(q, "")
			if err == nil && len(series) == 0 {
				err = fmt.Errorf("the dashboard gets nothing for %s", q)
			}
			return err
		}))
	}
	text, err := w.metrics()
	must(t, err)
	lint := exec.Command("promtool", "check", "metrics")
	lint.Stdin = strings.NewReader(text)
	run(t, lint)
	name, page := regexp.MustCompile(`\bdsv_[a-z_]+`), string(read(t, "docs/reference/metrics.md"))
	alerts := string(read(t, "docs/reference/alerts.md"))
	for _, used := range name.FindAllString(fmt.Sprint(page, alerts, rules(t), queries(t)), -1) {
		if !slices.Contains(name.FindAllString(text, -1), used) {
			t.Errorf("no node has %s", used)
		}
	}
	for _, has := range regexp.MustCompile(`# TYPE (dsv_\w+)`).FindAllStringSubmatch(text, -1) {
		if !strings.Contains(page, "`"+has[1]+"`") {
			t.Errorf("docs/reference/metrics.md lacks %s", has[1])
		}
	}
}
