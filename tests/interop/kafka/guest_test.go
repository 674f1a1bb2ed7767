// Package kafka_test tests what only a real Apache Kafka can show: logins and ACLs, managed services and elections.
package kafka_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/keeper/daemon"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/kafka"
)

const (
	prefix   = "corp.team-a."
	password = "p,ss=w rd"
)

// TestGuest: DSV on a Kafka that others run. It has its own CA, wants a login or its own
// certificates, and its ACLs allow nothing that was not asked for. What is missing is named.
func TestGuest(t *testing.T) {
	if os.Getenv("DSV_TEST_KAFKA") == "" {
		t.Skip("DSV_TEST_KAFKA is not set: make test-kafka sets it")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	dir := t.TempDir()
	writeCA(t, dir)
	k, err := kafka.Start(ctx, kafka.Options{Dir: filepath.Join(dir, "kafka"), TLSDir: dir, Heap: "256m", Java: []string{"-XX:TieredStopAtLevel=1"}, Users: map[string]string{"dsv": password}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = k.Stop() }()
	cl, err := kgo.NewClient(kgo.SeedBrokers(k.Brokers()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	others := &others{t, ctx, kadm.NewClient(cl)}
	others.scram("dsv", password)

	o := setup.Options{Dir: filepath.Join(dir, "cluster"), Timeout: time.Minute, Topology: topology(t, k.SASLBrokers())}
	o.Topology.Log.Kafka = config.KafkaConfig{TopicPrefix: prefix, CA: filepath.Join(dir, "ca.crt"), Mechanism: "SCRAM-SHA-512", User: "dsv", PasswordFile: file(t, dir, "wrong", "guess\n")}
	lay := setup.Layout{Dir: o.Dir}
	// says runs init until its error has these words, or until it succeeds where none are given:
	// Kafka takes its time to apply what it has acknowledged.
	says := func(words ...string) {
		t.Helper()
		for end := time.Now().Add(30 * time.Second); ; {
			err := setup.Run(ctx, o, io.Discard)
			if len(words) == 0 && err == nil || len(words) > 0 && err != nil && !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(err.Error(), w) }) {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("init says %v, want %q", err, words)
			}
		}
	}
	says("refuses the login of user dsv with SCRAM-SHA-512 and the password in " + filepath.Join(lay.Operator(), "kafka.password"))
	for _, dir := range []string{lay.Operator(), lay.Node("n1"), lay.Node("n2")} {
		file(t, dir, "kafka.password", password+"\n")
	}
	says("no ACL allows Read and Write on topic "+prefix+"prod.log, nor", "Write on topic "+prefix+"prod.control")
	others.allow(kadm.OpRead)
	says("no ACL allows Create on topic " + prefix + "prod.log")
	others.topic("log", 2)
	says("no ACL allows Write and DescribeConfigs on topic " + prefix + "prod.log")
	others.allow(kadm.OpWrite, kadm.OpDescribeConfigs)
	says("no ACL allows Create on topic " + prefix + "prod.control")
	others.allow(kadm.OpCreate)
	says("no ACL allows AlterConfigs on topic "+prefix+"prod.log", "message.timestamp.type is CreateTime, must be LogAppendTime", "retention.ms is 604800000, must be -1")
	others.set("log", "message.timestamp.type", "LogAppendTime")
	others.set("log", "retention.ms", "-1")
	others.set("log", "compression.type", "uncompressed")
	others.set("log", "flush.messages", "1")
	says()

	// Each node comes to Kafka in another way.
	others.deny(kadm.OpWrite)
	says("no ACL allows Write on topic " + prefix + "prod.log")
	for _, keeper := range o.Topology.Keepers.Keepers {
		c := daemon.DefaultConfig()
		c.Listen, c.Identity = keeper.Addr, setup.Identity(lay.Keeper(keeper.Keeper))
		id, err := c.LoadIdentity()
		if err != nil {
			t.Fatal(err)
		}
		s, err := daemon.Listen(id, c.Listen, "", slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = s.Run(ctx) }()
	}
	said := &lines{all: make(chan string, 1000)}
	ways := map[dsv.NodeID]func(*config.LogConfig){
		"n1": func(l *config.LogConfig) { l.Kafka.Mechanism = "SCRAM-SHA-256" },
		"n2": func(l *config.LogConfig) { l.Kafka.Mechanism = "PLAIN" },
		"n3": func(l *config.LogConfig) {
			l.Brokers = k.TLSBrokers()
			l.Kafka = config.KafkaConfig{TopicPrefix: prefix, CA: l.Kafka.CA, Cert: filepath.Join(dir, "dsv.crt"), Key: filepath.Join(dir, "dsv.key")}
		},
	}
	var nodes []*node.Node
	for _, m := range o.Topology.Nodes {
		cfg, err := config.Load(lay.NodeConfig(m.ID), nil)
		if err != nil {
			t.Fatal(err)
		}
		ways[m.ID](&cfg.Log)
		n, err := node.New(cfg, node.Environment{Logger: slog.New(slog.NewTextHandler(said, nil))})
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Start(ctx); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = n.Close() }()
		nodes = append(nodes, n)
	}
	said.untilEachNamed(ctx, t, "no ACL allows Write on topic "+prefix+"prod.log")
	others.allowAgain(kadm.OpWrite)
	for i, n := range nodes {
		select {
		case <-n.Ready():
		case <-n.Failed():
			t.Fatal(n.Err())
		case <-ctx.Done():
			t.Fatalf("node %d does not open", i+1)
		}
	}
	token, err := os.ReadFile(lay.Token())
	if err != nil {
		t.Fatal(err)
	}
	path, err := dsv.ParsePath("team-a", "DB_PASSWORD")
	if err != nil {
		t.Fatal(err)
	}
	var clients []*client.Client
	for _, m := range o.Topology.Nodes {
		c, err := client.New(client.Config{Once: true, Endpoints: []string{fmt.Sprintf("%s:%d", m.Host, m.Ports.API)}, CAFile: lay.CACert(), Token: dsv.SecretOf([]byte(strings.TrimSpace(string(token))))})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Put(ctx, path, dsv.SecretOf([]byte(m.ID)), nil); err != nil {
			t.Fatalf("write through %s: %v", m.ID, err)
		}
		if got, err := c.Get(ctx, path, nil); err != nil || string(got.Value.Reveal()) != string(m.ID) {
			t.Errorf("read through %s: %v", m.ID, err)
		}
		clients = append(clients, c)
	}

	// An ACL goes away and comes back while all run. Reads go on.
	other, err := dsv.ParsePath("team-a", "OTHER")
	if err != nil {
		t.Fatal(err)
	}
	put := func(works bool) {
		t.Helper()
		for _, c := range clients {
			for n := 0; ; n++ { // another value each time: the one that is there needs no record
				if _, err := c.Put(ctx, other, dsv.SecretOf(fmt.Appendf(nil, "%t %d", works, n)), nil); (err == nil) == works {
					break
				}
				if ctx.Err() != nil {
					t.Fatalf("in vain: writes that succeed: %v", works)
				}
			}
		}
	}
	for op, name := range map[kadm.ACLOperation]string{kadm.OpWrite: "Write", kadm.OpRead: "Read"} {
		others.deny(op)
		put(false)
		said.untilEachNamed(ctx, t, "no ACL allows "+name+" on topic "+prefix+"prod.log")
		for _, c := range clients {
			if got, err := c.Get(ctx, path, nil); err != nil || string(got.Value.Reveal()) != "n3" {
				t.Errorf("read without the right to %s: %v", name, err)
			}
		}
		others.allowAgain(op)
		put(true)
	}

	// The nodes may not write to the topics of the next log, and the operator may. The old log must stay open.
	others.scram("ops", password)
	for _, acl := range []*kadm.ACLBuilder{acls(kadm.OpAll).Allow("User:ops"), acls(kadm.OpWrite).Topics(prefix + "prod.log.").Deny("User:dsv")} {
		_, err := others.adm.CreateACLs(ctx, acl)
		others.check(err)
	}
	text, err := os.ReadFile(lay.Topology())
	others.check(err)
	file(t, lay.Dir, filepath.Base(lay.Topology()), strings.Replace(string(text), "user: dsv", "user: ops", 1))
	o.Topology = setup.Topology{} // as in the file
	says()
	others.check(nodes[2].Close()) // it knows the broker by another address
	tool, err := setup.Open(lay.Dir, io.Discard)
	others.check(err)
	defer tool.Close()
	key, err := setup.OperatorKey(lay.OperatorKey(1))
	others.check(err)
	err = rebuild.Run(ctx, tool, key, rebuild.Options{Close: true, Newest: true})
	if !strings.Contains(fmt.Sprint(err), "no ACL allows Write on topic "+prefix+"prod.log.1") || nodes[0].Replica().Health.Has(health.LogClosed) {
		t.Errorf("log rebuild --close: %v", err)
	}
}

func topology(t *testing.T, brokers []string) setup.Topology {
	top := setup.Topology{Cluster: config.ClusterConfig{Name: "prod"}, Log: config.LogConfig{Brokers: brokers, Partitions: 2, TLS: true}, Keepers: dsv.KeeperSet{Threshold: 2}}
	var held []net.Listener // until all ports are known, so that no two are equal
	port := func() int {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		held = append(held, l)
		return l.Addr().(*net.TCPAddr).Port
	}
	for _, id := range []dsv.NodeID{"n1", "n2", "n3"} {
		top.Nodes = append(top.Nodes, setup.Node{ID: id, Host: "127.0.0.1", Ports: setup.Ports{API: port(), Peer: port(), Gossip: port()}})
	}
	for _, id := range []dsv.NodeID{"k1", "k2"} {
		top.Keepers.Keepers = append(top.Keepers.Keepers, dsv.KeeperAddress{Keeper: id, Addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(port()))})
	}
	for _, l := range held {
		_ = l.Close()
	}
	return top
}

// others are the people who run that Kafka.
type others struct {
	t   *testing.T
	ctx context.Context
	adm *kadm.Client
}

func (o *others) check(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *others) scram(user, password string) {
	o.t.Helper()
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} { // one a request
		rs, err := o.adm.AlterUserSCRAMs(o.ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: password}})
		o.check(err)
		o.check(rs.Error())
	}
}

func acls(ops ...kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().Topics(prefix).ResourcePatternType(kadm.ACLPatternPrefixed).Operations(ops...)
}

func (o *others) allow(ops ...kadm.ACLOperation) {
	o.t.Helper()
	rs, err := o.adm.CreateACLs(o.ctx, acls(ops...).Allow("User:dsv", "User:CN=dsv"))
	o.check(err)
	for _, r := range rs {
		o.check(r.Err)
	}
}

// deny forbids what was allowed; allowAgain ends that.
func (o *others) deny(op kadm.ACLOperation) {
	o.t.Helper()
	rs, err := o.adm.CreateACLs(o.ctx, acls(op).Deny("User:*"))
	o.check(err)
	for _, r := range rs {
		o.check(r.Err)
	}
}

func (o *others) allowAgain(op kadm.ACLOperation) {
	o.t.Helper()
	rs, err := o.adm.DeleteACLs(o.ctx, acls(op).Deny("User:*").DenyHosts())
	o.check(err)
	for _, r := range rs {
		o.check(r.Err)
	}
}

func (o *others) topic(name string, partitions int32) {
	o.t.Helper()
	_, err := o.adm.CreateTopic(o.ctx, partitions, 1, nil, prefix+"prod."+name)
	o.check(err)
}

func (o *others) set(topic, name, value string) {
	o.t.Helper()
	rs, err := o.adm.AlterTopicConfigs(o.ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &value}}, prefix+"prod."+topic)
	o.check(err)
	for _, r := range rs {
		o.check(r.Err)
	}
}

// lines are what the nodes log.
type lines struct{ all chan string }

func (l *lines) Write(b []byte) (int, error) {
	select {
	case l.all <- string(b):
	default: // nobody reads them any more
	}
	return len(b), nil
}

// untilEachNamed waits until each of the three nodes has logged words.
func (l *lines) untilEachNamed(ctx context.Context, t *testing.T, words string) {
	t.Helper()
	for left := []string{"node=n1", "node=n2", "node=n3"}; len(left) > 0; {
		select {
		case line := <-l.all:
			left = slices.DeleteFunc(left, func(id string) bool { return strings.Contains(line, words) && strings.Contains(line, id) })
		case <-ctx.Done():
			t.Fatalf("%v did not say %q", left, words)
		}
	}
}

func file(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// writeCA writes into dir what a company's Kafka has: ca.crt, tls.crt and tls.key of the
// brokers, and dsv.crt and dsv.key for us. None has a SPIFFE ID.
func writeCA(t *testing.T, dir string) {
	t.Helper()
	ca := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "Corp CA"}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	var caKey *ecdsa.PrivateKey
	for i, name := range []string{"ca", "tls", "dsv"} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		c := ca
		if i == 0 {
			caKey = key
		} else {
			c = &x509.Certificate{SerialNumber: big.NewInt(int64(i + 1)), Subject: pkix.Name{CommonName: name}, NotAfter: ca.NotAfter, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
				ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
		}
		der, err := x509.CreateCertificate(rand.Reader, c, ca, key.Public(), caKey)
		if err != nil {
			t.Fatal(err)
		}
		private, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			t.Fatal(err)
		}
		file(t, dir, name+".crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
		file(t, dir, name+".key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	}
}
