// Package compose checks docker-compose.yml and the Dockerfile without Docker. run.sh starts them.
package compose

import (
	"encoding/xml"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// composed is docker-compose.yml as compose reads it, and the directory that
// its init would make.
type composed struct {
	*types.Project
	topology setup.Topology
	lay      setup.Layout
}

func readCompose(t *testing.T) composed {
	t.Helper()
	opts, err := cli.NewProjectOptions([]string{programs.InRoot("docker-compose.yml")}, cli.WithoutEnvironmentResolution)
	if err != nil {
		t.Fatal(err)
	}
	p, err := opts.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "topology.yaml")
	if err := os.WriteFile(file, []byte(p.Configs["topology"].Content), 0o600); err != nil {
		t.Fatal(err)
	}
	c := composed{Project: p, lay: setup.Layout{Dir: filepath.Join(dir, "cluster")}}
	if c.topology, err = setup.LoadTopology(file); err != nil {
		t.Fatal(err)
	}
	if err := setup.Run(t.Context(), setup.Options{Dir: c.lay.Dir, Topology: c.topology, Offline: true}, io.Discard); err != nil {
		t.Fatal(err)
	}
	return c
}

// TestCompose holds what `make test-compose` cannot see, which starts the file
// for real: the image of Kafka, which it replaces, and who may see what.
func TestCompose(t *testing.T) {
	c := readCompose(t)
	t.Run("kafka", c.testKafka)
	t.Run("doors", c.testDoors)
	t.Run("Dockerfile", testDockerfile)
}

// testKafka: the release is the one we test with, it listens where the
// nodes look, with the identity that init made, and asks for certificates.
func (c composed) testKafka(t *testing.T) {
	s := c.service(t, "kafka")
	if want := "apache/kafka:" + testedKafka(t); s.Image != want {
		t.Errorf("the image is %s, the tests run on %s", s.Image, want)
	}
	env := func(k string) string {
		v := s.Environment[k]
		if v == nil {
			t.Fatalf("kafka has no %s", k)
		}
		return *v
	}
	protocol := map[string]string{}
	for pair := range strings.SplitSeq(env("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"), ",") {
		name, p, _ := strings.Cut(pair, ":")
		protocol[name] = p
	}
	tls := ""
	for l := range strings.SplitSeq(env("KAFKA_ADVERTISED_LISTENERS"), ",") {
		name, addr, _ := strings.Cut(l, "://")
		switch host, _, err := net.SplitHostPort(addr); {
		case err != nil:
			t.Errorf("listener %s: %v", l, err)
		case protocol[name] == "SSL":
			tls = addr
		case host != "localhost":
			t.Errorf("listener %s is plain and not on localhost alone", l)
		}
		if name == "SSL" {
			t.Error("a listener called SSL makes the image ask for keystores with passwords")
		}
	}
	if !slices.Equal(c.topology.Log.Brokers, []string{tls}) || !c.topology.Log.TLS {
		t.Errorf("kafka speaks TLS at %q, the nodes look at %q", tls, c.topology.Log.Brokers)
	}
	for _, k := range []string{"KAFKA_SSL_KEYSTORE_LOCATION", "KAFKA_SSL_TRUSTSTORE_LOCATION"} {
		file, ok := strings.CutPrefix(env(k), "/etc/dsv/")
		if _, err := os.Stat(filepath.Join(c.lay.Broker(), file)); err != nil || !ok {
			t.Errorf("%s is %s, which init does not make there: %v", k, env(k), err)
		}
	}
	for k, want := range map[string]string{"KAFKA_SSL_KEYSTORE_TYPE": "PEM", "KAFKA_SSL_TRUSTSTORE_TYPE": "PEM", "KAFKA_SSL_CLIENT_AUTH": "required", "KAFKA_AUTO_CREATE_TOPICS_ENABLE": "false"} {
		if env(k) != want {
			t.Errorf("%s is %s, want %s", k, env(k), want)
		}
	}
	if !slices.ContainsFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Target == env("KAFKA_LOG_DIRS") && !v.ReadOnly }) {
		t.Errorf("%s is no volume: the log would be lost with the container", env("KAFKA_LOG_DIRS"))
	}
}

// testedKafka is the release that tests/kit/kafka/pom.xml names.
func testedKafka(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(programs.InRoot("tests/kit/kafka/pom.xml"))
	if err != nil {
		t.Fatal(err)
	}
	var pom struct {
		Dependencies []struct {
			GroupID string `xml:"groupId"`
			Version string `xml:"version"`
		} `xml:"dependencies>dependency"`
	}
	if err := xml.Unmarshal(b, &pom); err != nil {
		t.Fatal(err)
	}
	for _, d := range pom.Dependencies {
		if d.GroupID == "org.apache.kafka" {
			return d.Version
		}
	}
	t.Fatal("pom.xml names no Kafka")
	return ""
}

// testDoors: only loopback is published, no process may write to its image,
// and each sees, read-only, what init made for its kind: nobody sees the
// CA's key, the custodians' keys or the token.
func (c composed) testDoors(t *testing.T) {
	for name, s := range c.Services {
		for _, p := range s.Ports {
			if p.HostIP != "127.0.0.1" {
				t.Errorf("%s publishes %s:%s; only loopback is published", name, p.HostIP, p.Published)
			}
		}
		if strings.HasPrefix(name, "init") {
			continue
		}
		if s.HealthCheck == nil || len(s.HealthCheck.Test) < 2 {
			t.Errorf("%s stays up and has no health check", name)
		}
		if s.Image == "dsv:local" && !s.ReadOnly {
			t.Errorf("%s may write to its image", name)
		}
		made := map[byte]string{'n': "nodes", 'k': "keepers"}[name[0]]
		own := []string{name + "-data", name + "-insecure-shares"}
		if name == "kafka" {
			made = "broker"
		}
		for _, v := range s.Volumes {
			if !(v.Source == made && v.ReadOnly) && !slices.Contains(own, v.Source) {
				t.Errorf("%s sees %s, or may write to it", name, v.Source)
			}
		}
	}
}

// testDockerfile: its first stage, in which no test here can build.
func testDockerfile(t *testing.T) {
	text, err := os.ReadFile(programs.InRoot("Dockerfile"))
	if err != nil {
		t.Fatal(err)
	}
	mod, err := os.ReadFile(programs.InRoot("go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	lang := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindSubmatch(mod)[1]
	for _, want := range []string{" golang:" + string(lang) + " AS build", "CGO_ENABLED=0", "FROM scratch", "-t /out/etc/ssl/certs /etc/ssl/certs/ca-certificates.crt"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the Dockerfile lacks %q", want)
		}
	}
}

func (c composed) service(t *testing.T, name string) types.ServiceConfig {
	t.Helper()
	s, ok := c.Services[name]
	if !ok {
		t.Fatalf("docker-compose.yml has no service %s", name)
	}
	return s
}
