package kafka_test

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/kafka"
)

const (
	advice   = "managed_settings: [compression.type, flush.messages]"
	reliance = "it rests on the Kafka service that acknowledged writes survive a power cut of all brokers"
)

var managed = flag.Bool("managed", false, "run TestManaged, which needs JDK 25 and Maven")

// service is an Apache Kafka that is set up like a managed one. It refuses settings, compresses all that it stores,
// and accepts only the JWTs of one provider, for sessions of a few seconds.
type service struct {
	brokers  []string
	provider *issuer.Issuer
	login    config.KafkaConfig
}

func (s *service) token(audience string) string {
	return s.provider.Sign(issuer.Claims{"sub": "dsv", "aud": audience})
}

func (s *service) serveToken(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if id, secret, _ := r.BasicAuth(); id != "dsv" || secret != "client-secret" {
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error": "invalid_client"}`)
		return
	}
	fmt.Fprintf(w, `{"access_token": %q, "expires_in": 4}`, s.token(r.FormValue("audience")))
}

func startService(ctx context.Context, t *testing.T) *service {
	dir := t.TempDir()
	writeCA(t, dir)
	s := &service{provider: issuer.Start(t)}
	s.provider.Mux.HandleFunc("POST /kafka-token", s.serveToken)
	keys := "file://" + file(t, dir, "jwks.json", s.provider.JWKS())
	const (
		listener = "listener.name.sasl_ssl."
		classes  = "org.apache.kafka.common.security.oauthbearer."
	)
	k, err := kafka.Start(ctx, kafka.Options{
		Dir:     filepath.Join(dir, "kafka"),
		TLSDir:  dir,
		Heap:    "256m",
		Java:    []string{"-XX:TieredStopAtLevel=1", "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + keys},
		Users:   map[string]string{"unused": "unused"},
		Plugins: []string{"testdata/ServicePolicy.java"},
		Properties: map[string]string{
			"create.topic.policy.class.name":     "ServicePolicy",
			"alter.config.policy.class.name":     "ServicePolicy",
			"compression.type":                   "zstd",
			"super.users":                        "User:ANONYMOUS;User:dsv",
			"connections.max.reauth.ms":          "4000",
			"sasl.oauthbearer.jwks.endpoint.url": keys,
			"sasl.oauthbearer.expected.audience": "kafka",
			"sasl.oauthbearer.expected.issuer":   s.provider.URL,

			listener + "sasl.enabled.mechanisms":                        "OAUTHBEARER",
			listener + "oauthbearer.sasl.jaas.config":                   classes + "OAuthBearerLoginModule required;",
			listener + "oauthbearer.sasl.server.callback.handler.class": classes + "OAuthBearerValidatorCallbackHandler",
		},
	})
	must(t, err)
	t.Cleanup(func() { _ = k.Stop() })
	ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	must(t, err)
	s.brokers = k.SASLBrokers()
	s.login = config.KafkaConfig{
		CA:           file(t, dir, "both.crt", string(ca)+s.provider.CA),
		Mechanism:    "OAUTHBEARER",
		User:         "dsv",
		PasswordFile: file(t, dir, "secret", "client-secret\n"),
		OAuth:        config.OAuthConfig{TokenURL: s.provider.URL + "/kafka-token", Audience: "kafka"},
	}
	return s
}

func TestManaged(t *testing.T) {
	if !*managed {
		t.Skip("make test-managed-kafka runs it")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	defer cancel()
	s := startService(ctx, t)
	t.Run("init", func(t *testing.T) { s.testInit(ctx, t) })
	t.Run("move", func(t *testing.T) { s.testMove(ctx, t) })
}

func (s *service) testInit(ctx context.Context, t *testing.T) {
	for words, change := range map[string]func(*config.KafkaConfig){
		advice:              func(*config.KafkaConfig) {},
		"invalid_client":    func(k *config.KafkaConfig) { k.User = "other" },
		"invalid_token":     func(k *config.KafkaConfig) { k.OAuth.Audience = "other" },
		"Use another Kafka": func(k *config.KafkaConfig) { k.TopicPrefix = "bounded." },
		reliance: func(k *config.KafkaConfig) {
			k.TopicPrefix = "chosen."
			k.ManagedSettings = []string{"compression.type", "flush.messages"}
		},
	} {
		o := setup.Options{Dir: t.TempDir(), Topology: topology(t, s.brokers)}
		o.Topology.Log.Kafka = s.login
		change(&o.Topology.Log.Kafka)
		var out strings.Builder
		err := setup.Run(ctx, o, &out)
		if said := fmt.Sprint(&out, err); !strings.Contains(said, words) || (err == nil) != (words == reliance) {
			t.Errorf("want %q:\n%s", words, said)
		}
		t.Log(err)
	}
}

// A running cluster moves to the service. Each refusal leaves the old log open.
func (s *service) testMove(ctx context.Context, t *testing.T) {
	c, err := cluster.Start(ctx, cluster.Options{Dir: t.TempDir(), Nodes: 3, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}, Partitions: 2})
	must(t, err)
	defer func() { _ = c.Close() }()
	lay := c.Layout()
	ctl := func(succeeds bool, words string, args ...string) {
		t.Helper()
		cmd := c.Ctl(ctx, args...)
		cmd.Stdin = strings.NewReader("the value")
		out, err := cmd.CombinedOutput()
		if (err == nil) != succeeds || !strings.Contains(string(out), words) {
			t.Fatalf("dsvctl %v: %v, want %q:\n%s", args, err, words, out)
		}
		t.Logf("dsvctl %v:\n%s", args[:2], out)
	}
	move := []string{"log", "move", "--brokers", s.brokers[0], "--yes", "--dir", lay.Dir, "--with", lay.OperatorKey(1)}

	setLog(t, lay.Topology(), "kafka", s.login)
	ctl(true, "", "init", "--dir", lay.Dir, "--offline")
	for i := range c.Nodes() {
		setLog(t, lay.NodeConfig(c.NodeID(i)), "brokers", s.brokers)
		setLog(t, lay.NodeConfig(c.NodeID(i)), "kafka", s.login)
	}
	fromFile := config.OAuthConfig{TokenFile: file(t, t.TempDir(), "token", s.token("kafka"))}
	setLog(t, lay.NodeConfig("n3"), "kafka", config.KafkaConfig{CA: s.login.CA, Mechanism: "OAUTHBEARER", OAuth: fromFile})
	ctl(false, advice, move...)
	ctl(true, "", "secret", "create", "-n", "app", "FIRST", "-")

	chosen := s.login
	chosen.ManagedSettings = []string{"compression.type", "flush.messages"}
	setLog(t, lay.Topology(), "kafka", chosen)
	ctl(false, "n2 would refuse the settings of the new topics", move...)
	ctl(true, "", "secret", "create", "-n", "app", "SECOND", "-")

	ctl(true, "", "init", "--dir", lay.Dir, "--offline")
	ctl(true, reliance, move...)
	must(t, c.Broker().Kill())
	must(t, c.WaitAll(ctx))
	for i := range 6 { // The writes outlast a session.
		ctl(true, "", "secret", "create", "-n", "app", fmt.Sprint("LATER_", i), "-")
		time.Sleep(time.Second)
	}
	for i := range c.Nodes() {
		ctl(true, "the value", "secret", "get", "-n", "app", "FIRST", "--addr", c.Endpoint(i))
		ctl(true, "the value", "secret", "get", "-n", "app", "LATER_5", "--addr", c.Endpoint(i))
	}
	ctl(true, reliance, "status", "--addr", c.Endpoint(0))
}

// setLog sets a key of the block log in a YAML file.
func setLog(t *testing.T, path, key string, value any) {
	text, err := os.ReadFile(path)
	must(t, err)
	var all map[string]any
	must(t, yaml.Unmarshal(text, &all))
	all["log"].(map[string]any)[key] = value
	text, err = yaml.Marshal(all)
	must(t, err)
	must(t, os.WriteFile(path, text, 0o600))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
