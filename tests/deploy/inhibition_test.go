package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

const alertmanagerFile = "deploy/prometheus/alertmanager.yml"

func TestInhibitionsNameOnlyAlertsThatExist(t *testing.T) {
	var file struct {
		Rules []map[string][]string `yaml:"inhibit_rules"`
	}
	must(t, yaml.Unmarshal(read(t, alertmanagerFile), &file))
	if len(file.Rules) == 0 {
		t.Fatal("there are no rules")
	}
	alerts := rules(t)
	for _, inhibition := range file.Rules {
		for _, matcher := range slices.Concat(inhibition["source_matchers"], inhibition["target_matchers"]) {
			_, names, _ := strings.Cut(matcher, "DSV")
			for name := range strings.SplitSeq(strings.Trim(names, `()"`), "|") {
				if !slices.ContainsFunc(alerts, func(r rule) bool { return r.Alert == "DSV"+name }) {
					t.Errorf("there is no alert DSV%s", name)
				}
			}
		}
	}
}

// startAlertmanager runs a real Alertmanager with the shipped file, and returns a function that prepares an amtool.
func startAlertmanager(t *testing.T) (amtool func(args ...string) *exec.Cmd) {
	ports, err := dev.FreePorts(1)
	must(t, err)
	address := fmt.Sprint("127.0.0.1:", ports[0])
	server := exec.CommandContext(t.Context(), "prometheus-alertmanager", "--config.file", "../../"+alertmanagerFile,
		"--storage.path", t.TempDir(), "--web.listen-address", address, "--cluster.listen-address=", "--log.level", "error")
	server.Stderr = os.Stderr
	must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	amtool = func(args ...string) *exec.Cmd {
		return exec.Command("amtool", append([]string{"--alertmanager.url", "http://" + address}, args...)...)
	}
	must(t, cluster.Retry(t.Context(), time.Minute, func() error { return amtool("config", "show").Run() }))
	return amtool
}

// Each incident is a cluster of its own in one Alertmanager, so none may mute another.
func TestOneCausePagesOnce(t *testing.T) {
	needTools(t)
	amtool := startAlertmanager(t)
	incidents := []struct{ name, fire, page string }{
		{"a-node", "NodeDown NotHealthy", "NodeDown"},
		{"a-machine", "NodeDown KeyAtRisk BrokersOutOfSync NotHealthy Warning", "KeyAtRisk"},
		{"two-nodes", "NodeDown ReadOnly NoMargin RequestsFail NotHealthy", "ReadOnly"},
		{"two-machines", "NodeDown ReadOnly LogUnavailable NoMargin KeyAtRisk BrokersOutOfSync NotHealthy Warning", "LogUnavailable"},
		{"three-nodes", "NodeDown Unavailable NoMargin MissingShards RequestsFail NotHealthy", "Unavailable"},
		{"four-machines", "Down Unavailable LogUnavailable NoMargin KeyAtRisk NotHealthy", "Down"},
		{"a-broker", "BrokersOutOfSync Warning", "BrokersOutOfSync"},
		{"topics", "LogMisconfigured Alarm NotHealthy", "LogMisconfigured"},
		{"backups", "BackupOld Warning", "BackupOld"},
		{"theft-in-an-outage", "Unavailable KeeperAlarm AuditCheckFailed Alarm", "AuditCheckFailed KeeperAlarm Unavailable"},
	}
	for _, incident := range incidents {
		for name := range strings.FieldsSeq(incident.fire) {
			run(t, amtool("alert", "add", "alertname=DSV"+name, "job=dsv", "cluster="+incident.name))
		}
	}
	for _, incident := range incidents {
		must(t, cluster.Retry(t.Context(), 20*time.Second, func() error {
			var paging []string
			for line := range strings.Lines(run(t, amtool("alert", "query", "cluster="+incident.name))) {
				if rest, isAlert := strings.CutPrefix(line, "DSV"); isAlert {
					paging = append(paging, strings.Fields(rest)[0])
				}
			}
			slices.Sort(paging)
			if got := strings.Join(paging, " "); got != incident.page {
				return fmt.Errorf("%s pages for %q, and not for %q", incident.name, got, incident.page)
			}
			return nil
		}))
	}
}
