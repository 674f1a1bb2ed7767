package deploy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The tests here compare the page with DSV. kubernetes/strimzi.sh compares it with Strimzi.
const strimziPage = "docs/install/strimzi.md"

// between returns the text of a page from the end of start to the next end.
func between(t *testing.T, page, start, end string) string {
	t.Helper()
	_, rest, found := strings.Cut(string(read(t, page)), start)
	if !found {
		t.Fatalf("%s lacks %q", page, start)
	}
	text, _, _ := strings.Cut(rest, end)
	return text
}

func TestStrimziHasWhatDSVAsksOfKafka(t *testing.T) {
	type resource struct {
		Spec struct {
			Kafka         struct{ Config map[string]string }
			Authorization struct {
				ACLs []struct{ Operations []string }
			}
		}
	}
	resources := decodeAll[resource](t, between(t, strimziPage, "# kafka.yaml\n", "```"))
	cluster, user := resources[1].Spec, resources[2].Spec

	for _, setting := range strings.Fields(between(t, "docs/install/kafka.md", "```properties\n", "```")) {
		option, want, _ := strings.Cut(setting, "=")
		if got := cluster.Kafka.Config[option]; got != want {
			t.Errorf("%s is %q, want %s", option, got, want)
		}
	}

	var needed []string
	table := between(t, "docs/install/kafka.md", "| operations |", "\n\n")
	for _, match := range regexp.MustCompile("`([A-Z]\\w+)`").FindAllStringSubmatch(table, -1) {
		needed = append(needed, match[1])
	}
	var granted []string
	for _, acl := range user.Authorization.ACLs {
		granted = append(granted, acl.Operations...)
	}
	if !slices.Equal(granted, needed) {
		t.Errorf("the user may %v, want %v", granted, needed)
	}
}

func TestStrimziTopologyPassesInit(t *testing.T) {
	// Any authority can stand in for Strimzi's.
	other := strings.TrimPrefix(clusterValues(t, fiveNodes), "--values=")
	authority, err := os.ReadFile(filepath.Join(filepath.Dir(other), "ca", "ca.crt"))
	must(t, err)
	topology := between(t, "docs/install/kubernetes.md", "# topology.yaml\n", "```")
	log := between(t, strimziPage, "# the log of topology.yaml\n", "```")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"topology.yaml":  regexp.MustCompile(`(?m)^log: .*\n`).ReplaceAllLiteralString(topology, log),
		"kafka-ca.crt":   string(authority),
		"kafka.password": "without-a-newline",
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	cmd := dsvctl(t, "init", "--dir", "prod", "--file", "topology.yaml", "--offline")
	cmd.Dir = dir
	run(t, cmd)

	// A node's Secret has only the files at the top of its folder.
	settings, err := os.ReadFile(filepath.Join(dir, "prod/nodes/n1/dsv.yaml"))
	must(t, err)
	for _, name := range []string{"kafka-ca.crt", "kafka.password"} {
		_, err := os.Stat(filepath.Join(dir, "prod/nodes/n1", name))
		must(t, err)
		if !strings.Contains(string(settings), ": "+name) {
			t.Errorf("dsv.yaml does not name %s:\n%s", name, settings)
		}
	}
}
