package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestGoodConfig(t *testing.T) {
	c, err := Parse([]byte(configtest.Good()), "/etc/dsv", nil)
	if err != nil {
		t.Fatal(err)
	}
	want := Default()
	want.PartitionsUnset = true
	files := identity.Files{CA: "/etc/dsv/ca.crt", Cert: "/etc/dsv/tls.crt", Key: "/etc/dsv/tls.key"}
	want.Cluster = ClusterConfig{Name: "prod", ID: "6f1d2c3b4a59687786950a1b2c3d4e5f"}
	want.Node = SelfConfig{ID: "n1", DataDir: "/etc/dsv/data"}
	want.Quorum = dsv.Quorum{N: 5, K: 3, W: 4}
	want.Identity, want.APIIdentity = files, files
	want.Keys = KeyFiles{Log: "/etc/dsv/log.key", Gossip: "/etc/dsv/gossip.key", Member: "/etc/dsv/member.key"}
	want.Log.Brokers = []string{"kafka1.example.com:9094", "kafka2.example.com:9094"}
	want.API.Listen, want.Peer.Listen, want.Gossip.Listen = ":8400", ":8401", "0.0.0.0:8402"
	want.Members, want.Keepers.Keepers = c.Members, c.Keepers.Keepers
	if len(c.Members) != 5 || len(c.Keepers.Keepers) != 3 || c.Members[4].API != "vault5.example.com:8400" {
		t.Errorf("members %v, keepers %v", c.Members, c.Keepers.Keepers)
	}
	if d := cmp.Diff(want, c); d != "" {
		t.Error(d)
	}
	if q := c.Quorum; q != (dsv.Quorum{K: 3, N: 5, W: 4}) || q.Validate() != nil {
		t.Errorf("quorum %+v", q)
	}
}

// TestConfigFaults: one edit of a good file, and the faults it must give, all
// of them and no other.
func TestConfigFaults(t *testing.T) {
	for _, c := range []struct{ name, old, new, want string }{
		{"name missing", "name: prod", "name: \"\"", "cluster.name: is missing"},
		{"name upper case", "name: prod", "name: Prod", `cluster.name: "Prod" must be at most 63 of [a-z0-9-]`},
		{"name long", "name: prod", "name: " + strings.Repeat("a", 64), `cluster.name: "` + strings.Repeat("a", 64) + `" must be at most 63 of [a-z0-9-]`},
		{"id with a slash", "id: 6f1d", "id: 6f/1d", `cluster.id: "6f/1d2c3b4a59687786950a1b2c3d4e5f" must be at most 64 of [a-z0-9-]`},
		{"no cluster id", "  id: 6f1d2c3b4a59687786950a1b2c3d4e5f\n", "", "cluster.id: is missing"},
		{"no node id", "  id: n1\n", "", "node.id: is missing: name this node's row in members"},
		{"node id no member", "  id: n1\n", "  id: n9\n", `node.id: "n9" is not in members: add its row or use an id that is there`},
		{"node id ill-formed", "  id: n1\n", "  id: N1\n", "node.id: has a character outside [a-z0-9-]"},
		{"no data dir", "  data_dir: data\n", "", "node.data_dir: is missing"},
		{"unknown key", "node:\n", "node:\n  datadir: x\n", "node.datadir: is not a known key: use id, data_dir"},
		{"unknown block", "node:\n", "nodes: 5\nnode:\n", "nodes: is not a known key: use cluster, node, api, peer, gossip, members, quorum, log, keepers, identity, api_identity, keys, cache, store, repair, limits, audit, backup, console, telemetry, zones"},
		{"provider without TLS", "node:\n", "console: {authorization_url: 'https://a.test/', token_url: 'http://a.test/', client_id: x}\nnode:\n", "console.token_url: must be an https URL: copy it from the provider's /.well-known/openid-configuration"},
		{"unknown key in a row", "{id: n2, peer", "{zone: a, id: n2, peer", "members[1].zone: is not a known key: use id, peer, gossip, api"},
		{"a key twice", "quorum: {n: 5,", "quorum: {n: 5, n: 5,", "quorum.n: is given twice"},
		{"a key without a value", "  data_dir: data\n", "  data_dir:\n", "node.data_dir: has no value: give one or remove the key"},
		{"a block without keys", "node:\n", "api:\nnode:\n", "api: has no value: give one or remove the key"},
		{"text for a number", "n: 5,", "n: five,", "quorum.n: must be a whole number"},
		{"a fraction", "n: 5,", "n: 5.5,", "quorum.n: must be a whole number"},
		{"a number too large for int", "n: 5,", "n: 99999999999999999999,", "quorum.n: must be a whole number from -9223372036854775808 to 9223372036854775807"},
		{"text for a list", "brokers: [\"kafka1.example.com:9094\", \"kafka2.example.com:9094\"]", "brokers: kafka1:9094", "log.brokers: must be a list"},
		{"a list for text", "data_dir: data", "data_dir: [data]", "node.data_dir: must be text. Put it in quotes if it begins with a bracket or has a colon"},
		{"a list for a block", "keys: {log: log.key, gossip: gossip.key, member: member.key}", "keys: [log.key]", "keys: must be a block of keys: log, gossip, member, people"},
		{"two documents", "keys: {log: log.key, gossip: gossip.key, member: member.key}\n", "keys: {log: log.key, gossip: gossip.key, member: member.key}\n---\n{}\n", "a second YAML document begins here: use one"},
		{"not yaml", "cluster:\n", "cluster: [\n", "a comma or a closing bracket is missing, or a value that begins with a bracket lacks quotes"},

		{"no members", "", "", ""},
		{"a member twice", "{id: n2,", "{id: n1,", `members[1].id: "n1" is also members[0].id: ids must differ`},
		{"a member without id", "{id: n2,", "{", "members[1].id: is missing"},
		{"a member's id ill-formed", "{id: n2,", "{id: n_2,", "members[1].id: has a character outside [a-z0-9-]"},
		{"an address twice", `peer: "10.0.0.2:8401"`, `peer: "10.0.0.3:8401"`, `members[2].peer: "10.0.0.3:8401" is also members[1].peer: addresses must differ`},
		{"no port", `peer: "10.0.0.2:8401"`, `peer: "10.0.0.2"`, `members[1].peer: "10.0.0.2" must be host:port`},
		{"no host", `peer: "10.0.0.2:8401"`, `peer: ":8401"`, `members[1].peer: ":8401" must be host:port`},
		{"port 0", `peer: "10.0.0.2:8401"`, `peer: "10.0.0.2:0"`, `members[1].peer: "10.0.0.2:0" must have a port of 1 to 65535`},
		{"port too large", `gossip: "10.0.0.2:8402"`, `gossip: "10.0.0.2:65536"`, `members[1].gossip: "10.0.0.2:65536" must have a port of 1 to 65535`},
		{"a named port", `gossip: "10.0.0.2:8402"`, `gossip: "10.0.0.2:http"`, `members[1].gossip: "10.0.0.2:http" must have a port of 1 to 65535`},
		{"every interface", `api: "vault2.example.com:8400"`, `api: "0.0.0.0:8400"`, `members[1].api: "0.0.0.0:8400" is every interface: give an address that others can dial`},
		{"a bad host", `api: "vault2.example.com:8400"`, `api: "vault 2:8400"`, `members[1].api: "vault 2:8400" must be host:port`},
		{"a url", `api: "vault2.example.com:8400"`, `api: "https://vault2:8400"`, `members[1].api: "https://vault2:8400" must be host:port`},
		{"no gossip address", `gossip: "10.0.0.2:8402", `, "", "members[1].gossip: is missing: use host:port"},

		{"no quorum", "quorum: {n: 5, k: 3, w: 4}\n", "", "quorum.n: is missing: there is no default quorum; n: 5, k: 3, w: 4 suits five nodes|" +
			"quorum.k: is missing: there is no default quorum; n: 5, k: 3, w: 4 suits five nodes|quorum.w: is missing: there is no default quorum; n: 5, k: 3, w: 4 suits five nodes"},
		{"k too small", "k: 3, w: 4", "k: 1, w: 5", "quorum.k: 1 must be at least 2: one node alone must tell nothing"},
		{"w not above k", "w: 4", "w: 3", "quorum.w: 3 must be greater than k (3): a write must survive the loss of one holder"},
		{"w above n", "w: 4", "w: 6", "quorum.w: 6 must be at most n (5)"},
		{"k and w do not overlap", "k: 3, w: 4", "k: 2, w: 3", "quorum.w: 3 plus k (2) must be greater than n (5): any k holders must include one that has the newest write"},
		{"more shards than members", "{n: 5, k: 3, w: 4}", "{n: 6, k: 3, w: 4}", "quorum.n: 6 must be at most the number of members (5)"},
		{"n negative", "{n: 5, k: 3, w: 4}", "{n: -5, k: 3, w: 4}", "quorum.n: -5 must be 3 to 255|quorum.w: 4 must be at most n (-5)"},

		{"no brokers", `  brokers: ["kafka1.example.com:9094", "kafka2.example.com:9094"]`, "  brokers: []", "log.brokers: is missing: list host:port of one or more brokers"},
		{"a broker without port", `"kafka2.example.com:9094"`, `"kafka2.example.com"`, `log.brokers[1]: "kafka2.example.com" must be host:port`},
		{"no partitions", "log:\n", "log:\n  partitions: 0\n", "log.partitions: 0 must be 1 to 1024"},
		{"too many partitions", "log:\n", "log:\n  partitions: 1025\n", "log.partitions: 1025 must be 1 to 1024"},
		{"tls of another type", "log:\n", "log:\n  tls: 7\n", "log.tls: must be true or false"},

		{"tls off with a login", "log:\n", "log:\n  tls: false\n  kafka: {mechanism: PLAIN, user: dsv, password_file: p}\n", "log.tls: must be true: log.kafka has certificates or a login"},
		{"a login without password", "log:\n", "log:\n  kafka: {mechanism: PLAIN, user: dsv}\n", "log.kafka.password_file: is missing: log.kafka.user needs it"},
		{"a login without mechanism", "log:\n", "log:\n  kafka: {user: dsv, password_file: p}\n", "log.kafka.mechanism: is missing: log.kafka.user needs it"},
		{"a password without user", "log:\n", "log:\n  kafka: {mechanism: PLAIN, password_file: p}\n", "log.kafka.user: is missing: log.kafka.mechanism needs it"},
		{"another mechanism", "log:\n", "log:\n  kafka: {mechanism: GSSAPI, user: dsv, password_file: p}\n", `log.kafka.mechanism: "GSSAPI" must be one of SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER, AWS_MSK_IAM`},
		{"IAM with a user", "log:\n", "log:\n  kafka: {mechanism: AWS_MSK_IAM, user: dsv}\n", `log.kafka.user: must be left out: AWS_MSK_IAM takes the AWS credentials of the process`},
		{"OAuth without tokens", "log:\n", "log:\n  kafka: {mechanism: OAUTHBEARER, user: dsv, password_file: p}\n", `log.kafka.oauth: must have either token_url or token_file`},
		{"tokens without OAuth", "log:\n", "log:\n  kafka: {oauth: {token_file: /t}}\n", `log.kafka.mechanism: must be OAUTHBEARER: log.kafka.oauth needs it`},
		{"a relative token file", "log:\n", "log:\n  kafka: {mechanism: OAUTHBEARER, oauth: {token_file: t}}\n", `log.kafka.oauth.token_file: "t" must be an absolute path: each machine has a file of its own`},
		{"tokens over HTTP", "log:\n", "log:\n  kafka: {mechanism: OAUTHBEARER, user: u, password_file: p, oauth: {token_url: 'http://idp.example'}}\n", `log.kafka.oauth.token_url: must be an https URL: copy it from the provider's /.well-known/openid-configuration`},
		{"a reserved extension", "log:\n", "log:\n  kafka: {mechanism: OAUTHBEARER, oauth: {token_file: /t, extensions: [auth=x]}}\n", `log.kafka.oauth.extensions: "auth=x" must be NAME=VALUE in ASCII, with a NAME of letters other than auth`},
		{"an unknown managed setting", "log:\n", "log:\n  kafka: {managed_settings: [flush]}\n", `log.kafka.managed_settings: "flush" must be one of message.timestamp.type, cleanup.policy, retention.ms, retention.bytes, max.message.bytes, compression.type, flush.messages, min.insync.replicas, unclean.leader.election.enable`},
		{"a certificate without key", "log:\n", "log:\n  kafka: {ca: a, cert: b}\n", "log.kafka.key: is missing: log.kafka.cert needs it"},
		{"a certificate without authority", "log:\n", "log:\n  kafka: {cert: b, key: c}\n", "log.kafka.ca: is missing: log.kafka.cert needs it"},
		{"a prefix that is no name", "log:\n", "log:\n  kafka: {topic_prefix: a/b}\n", `log.kafka.topic_prefix: "a/b" must be at most 100 of [a-zA-Z0-9._-]`},

		{"threshold 1", "keepers:\n", "keepers:\n  threshold: 1\n", "keepers.threshold: 1 must be at least 2: one keeper alone must know nothing"},
		{"threshold above targets", "keepers:\n", "keepers:\n  threshold: 4\n", "keepers.threshold: 4 must be at most the number of targets (3)"},
		{"threshold of half", "  targets:\n", "  targets:\n    - {id: k0, address: \"keeper0.example.com:8410\"}\n", "keepers.threshold: 2 must be more than half of the number of targets (4)"},
		{"a keeper twice", "{id: k2,", "{id: k1,", `keepers.targets[1].id: "k1" is also keepers.targets[0].id: ids must differ`},
		{"a keeper without address", `, address: "keeper2.example.com:8410"`, "", "keepers.targets[1].address: is missing: use host:port"},
		{"keepers at one address", "keeper2.", "keeper1.", `keepers.targets[1].address: "keeper1.example.com:8410" is also keepers.targets[0].address: addresses must differ`},
		{"keepers of one share", "{id: k2,", "{id: k598,", `keepers.targets[1].id: "k1" and "k598" would get one and the same share: give one of them another id`},

		{"no ca", "ca: ca.crt, ", "", "identity.ca: is missing"},
		{"no identity", "identity: {ca: ca.crt, cert: tls.crt, key: tls.key}\n", "", "identity.ca: is missing|identity.cert: is missing|identity.key: is missing"},
		{"half an api identity", "keys:", "api_identity: {cert: api.crt}\nkeys:", "api_identity.ca: is missing|api_identity.key: is missing"},
		{"no log key", "log: log.key, ", "", "keys.log: is missing"},
		{"one key for both", "gossip: gossip.key", "gossip: log.key", "keys.gossip: is the file of keys.log: the two keys must differ"},

		{"values too large", "members:\n", "api: {max_value_bytes: 2MiB}\nmembers:\n", "api.max_value_bytes: 2MiB must be 1B to 1MiB"},
		{"values of nothing", "members:\n", "api: {max_value_bytes: 0}\nmembers:\n", "api.max_value_bytes: 0 must be 1B to 1MiB"},
		{"a size in words", "members:\n", "api: {max_value_bytes: many}\nmembers:\n", "api.max_value_bytes: must be a size such as 1MiB, 512KiB or a number of bytes"},
		{"a negative size", "members:\n", "api: {max_value_bytes: -1}\nmembers:\n", "api.max_value_bytes: must be a size such as 1MiB, 512KiB or a number of bytes"},
		{"an endless size", "members:\n", "api: {max_value_bytes: 9999999999GiB}\nmembers:\n", "api.max_value_bytes: must be a size such as 1MiB, 512KiB or a number of bytes"},
		{"a time without unit", "members:\n", "api: {request_timeout: 4}\nmembers:\n", "api.request_timeout: must be a duration with a unit, such as 90s, 15m, 12h or 30d"},
		{"a time too long", "members:\n", "api: {request_timeout: 10s}\nmembers:\n", "api.request_timeout: 10s must be 100ms to 9s"},
		{"a time too short", "members:\n", "api: {request_timeout: 1ms}\nmembers:\n", "api.request_timeout: 1ms must be 100ms to 9s"},
		{"nothing in flight", "members:\n", "api: {max_in_flight: 0}\nmembers:\n", "api.max_in_flight: 0 must be 1 to 1048576"},
		{"listen without port", "members:\n", "api: {listen: 10.0.0.1}\nmembers:\n", `api.listen: "10.0.0.1" must be :port or address:port`},
		{"two on one port", "members:\n", "peer: {listen: \":8400\"}\nmembers:\n", `peer.listen: ":8400" is taken by api.listen (":8400"): use another port`},
		{"gossip on a name", "members:\n", "gossip: {listen: \"localhost:8402\"}\nmembers:\n", `gossip.listen: host "localhost" must be an IP address: use 0.0.0.0 for every interface`},

		{"buffer beyond n - k", "members:\n", "repair: {trigger_buffer: 3}\nmembers:\n", "repair.trigger_buffer: 3 must be 0 to 2"},
		{"buffer negative", "members:\n", "repair: {trigger_buffer: -1}\nmembers:\n", "repair.trigger_buffer: -1 must be 0 to 2"},
		{"staged too small", "members:\n", "limits: {staged_bytes: 1MiB}\nmembers:\n", "limits.staged_bytes: 1MiB must be at least 8MiB, two whole batches"},
		{"log level", "members:\n", "telemetry: {log_level: loud}\nmembers:\n", `telemetry.log_level: "loud" must be one of debug, info, warn, error`},
		{"log format", "members:\n", "telemetry: {log_format: xml}\nmembers:\n", `telemetry.log_format: "xml" must be one of json, text`},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := strings.Replace(configtest.Good(), c.old, c.new, 1)
			if c.name == "no members" {
				a, b := strings.Index(text, "members:"), strings.Index(text, "quorum:")
				text = text[:a] + text[b:]
				c.want = `node.id: "n1" is not in members: add its row or use an id that is there|members: is missing: list every node with id, peer, gossip and api|quorum.n: 5 must be at most the number of members (0)`
			} else if text == configtest.Good() {
				t.Fatalf("the edit %q changed nothing", c.old)
			}
			_, err := Parse([]byte(text), "/etc/dsv", nil)
			got := configtest.Listed(t, err)
			for _, w := range strings.Split(c.want, "|") {
				if i := slices.Index(got, w); i >= 0 {
					got = slices.Delete(got, i, i+1)
				} else {
					t.Errorf("no fault %q in %q", w, got)
				}
			}
			if len(got) != 0 {
				t.Errorf("faults nobody made: %q", got)
			}
		})
	}
}

// TestTwelveFaults: twelve at once give twelve, each with its line.
func TestTwelveFaults(t *testing.T) {
	text := configtest.Good()
	for _, e := range [][2]string{
		{"name: prod", "name: Prod"},
		{"data_dir: data", "data_dir:"},
		{"{id: n2,", "{id: n1,"},
		{`gossip: "10.0.0.3:8402"`, `gossip: "10.0.0.3"`},
		{"w: 4", "w: 3"},
		{"log:\n", "log:\n  partitions: none\n"},
		{`"kafka2.example.com:9094"`, `"kafka2"`},
		{"keepers:\n", "keepers:\n  threshold: 9\n"},
		{"{id: k3,", "{id: k3, zone: x,"},
		{", key: tls.key", ""},
		{"gossip: gossip.key", "gossip: log.key"},
		{"keys:", "telemetry: {log_level: loud}\nkeys:"},
	} {
		next := strings.Replace(text, e[0], e[1], 1)
		if next == text {
			t.Fatalf("the edit %q changed nothing", e[0])
		}
		text = next
	}
	_, err := Parse([]byte(text), "/etc/dsv", nil)
	if got := configtest.Listed(t, err); len(got) != 12 {
		t.Errorf("%d faults, want 12:\n%v", len(got), err)
	}
	last := 0
	for _, f := range dsv.AsError(err).Faults {
		if f.Line == 0 || f.Line < last {
			t.Errorf("%s has line %d after line %d", f.Name, f.Line, last)
		}
		last = f.Line
	}
	if !strings.Contains(err.Error(), "\n  line 13: quorum.w: 3 must be greater than k (3)") {
		t.Errorf("the text does not lead to the line:\n%v", err)
	}
}

// TestZeroConfigRefuses: nothing is guessed, so nothing starts.
func TestZeroConfigRefuses(t *testing.T) {
	var zero Config
	if err := zero.Check(); err == nil {
		t.Error("the zero Config is accepted")
	}
	c := Default()
	err := c.Check()
	for _, w := range []string{"quorum.n", "quorum.k", "quorum.w", "cluster.name", "members", "log.brokers", "keepers.targets", "keys.log"} {
		if err == nil || !strings.Contains(err.Error(), w+": is missing") {
			t.Errorf("defaults alone do not report %s as missing: %v", w, err)
		}
	}
	if _, err := Parse(nil, "", nil); err == nil {
		t.Error("an empty file is accepted")
	}
}

func TestEnvironmentOverrides(t *testing.T) {
	vars := map[string]string{}
	env := func(k string) (string, bool) { v, ok := vars[k]; return v, ok }
	for _, o := range overrides {
		value := map[string]string{"DSV_LOG_LEVEL": "debug", "DSV_LOG_FORMAT": "text", "DSV_TRACES_ENDPOINT": "http://otel.example:4318", "DSV_DATA_DIR": "/var/lib/dsv", "DSV_STORE_DRIVER": SQLite}[o.Env]
		if value == "" {
			value = "127.0.0.1:" + []string{"7001", "7002", "7003"}[len(vars)%3]
		}
		vars[o.Env] = value
	}
	c, err := Parse([]byte(configtest.Good()), "/etc/dsv", env)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range overrides {
		if got := *o.field(&c); got != vars[o.Env] {
			t.Errorf("%s: %s is %q, want %q", o.Env, o.Key, got, vars[o.Env])
		}
		was := vars[o.Env]
		vars[o.Env] = ""
		if _, err := Parse([]byte(configtest.Good()), "/etc/dsv", env); err == nil || !strings.Contains(err.Error(), o.Key+": is emptied by "+o.Env) {
			t.Errorf("an empty %s: %v", o.Env, err)
		}
		vars[o.Env] = was
	}
}

// TestConfigRoundTrip: what setup marshals is what LoadConfig reads.
func TestConfigRoundTrip(t *testing.T) {
	c, err := Parse([]byte(configtest.Good()), "/etc/dsv", nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := yaml.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	again, err := Parse(text, "/", nil)
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	c.PartitionsUnset = false // The text has the number.
	if d := cmp.Diff(c, again); d != "" {
		t.Error(d)
	}
}

// TestLoadConfigLooksAtFiles: missing files, a certificate of another node
// and a key file open to all are found before anything starts.
func TestLoadConfigLooksAtFiles(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "dsv.yaml")
	write(t, path, configtest.Good())
	_, err := Load(path, nil)
	if got := configtest.Listed(t, err); len(got) != 6 {
		t.Errorf("six files are missing, %d are reported:\n%v", len(got), err)
	}
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	configtest.Issue(t, ca, dir, identity.RoleNode, "n2")
	for _, k := range []string{"log.key", "gossip.key", "member.key"} {
		if err := identity.WriteKeyFile(filepath.Join(dir, k), identity.NewKey()); err != nil {
			t.Fatal(err)
		}
	}
	_, err = Load(path, nil)
	if err == nil || !strings.Contains(err.Error(), "identity.cert: is the certificate of spiffe://prod/dsv/prod/node/n2: use that of node n1 of cluster prod") {
		t.Errorf("the certificate of another node: %v", err)
	}
	write(t, path, strings.Replace(configtest.Good(), "id: n1\n", "id: n2\n", 1))
	c, err := Load(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.Keys.Log != filepath.Join(dir, "log.key") || !filepath.IsAbs(c.Node.DataDir) {
		t.Errorf("paths do not count from the file: %+v %s", c.Keys, c.Node.DataDir)
	}
	if err := os.Chmod(filepath.Join(dir, "gossip.key"), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err = Load(path, nil)
	if got := configtest.Listed(t, err); len(got) != 1 || !strings.HasPrefix(got[0], "keys.gossip: ") || !strings.Contains(got[0], "chmod 600") {
		t.Errorf("a key open to all: %q", got)
	}
	if _, err := Load(filepath.Join(dir, "none.yaml"), nil); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("no file: %v", err)
	}
	if _, err := Load(dir, nil); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("a folder: %v", err)
	}
}

func parseSize(text string) (s Size, err error) {
	err = s.UnmarshalYAML(&yaml.Node{Value: text})
	return s, err
}

func TestSizes(t *testing.T) {
	for text, want := range map[string]Size{"0": 0, "7": 7, "7B": 7, "3KiB": 3 << 10, "1 MiB": 1 << 20, "2GiB": 2 << 30, "1536KiB": 1536 << 10} {
		got, err := parseSize(text)
		if err != nil || got != want {
			t.Errorf("%q: %d, %v", text, got, err)
		}
		if again, err := parseSize(got.String()); err != nil || again != got {
			t.Errorf("%q: %s reads as %d, %v", text, got, again, err)
		}
	}
	for _, text := range []string{"", "MiB", "-1", "1.5MiB", "1MB", "1e3", "9223372036854775808"} {
		if got, err := parseSize(text); err == nil {
			t.Errorf("%q reads as %d", text, got)
		}
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
