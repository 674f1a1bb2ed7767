package doctor

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/faults"
)

func expect(t *testing.T, state State, text string, results ...Result) {
	t.Helper()
	if !slices.ContainsFunc(results, func(r Result) bool { return r.State == state && strings.Contains(r.Detail, text) }) {
		t.Errorf("want %s with %q, got %+v", state, text, results)
	}
}

func TestNames(t *testing.T) {
	ip := func(s string) []net.IP { return []net.IP{net.ParseIP(s)} }
	here, other := ip("192.0.2.1"), ip("192.0.2.2")
	expect(t, OK, "this machine", evaluateName("m1", here, other, here))
	expect(t, OK, "this machine", evaluateName("m1", ip("127.0.0.1"), ip("127.0.0.2"), here))
	expect(t, Failed, "127.0.1.1", evaluateName("m1", ip("127.0.1.1"), other, here))
	expect(t, Warning, "not this machine", evaluateName("m1", other, other, here))
	unknown := &net.OpError{Op: "dial", Err: &net.DNSError{Name: "m2", Err: "no such host"}}
	expect(t, Failed, "m2, the host of node n2, does not resolve", target{name: "node n2"}.explain(unknown))
	expect(t, Failed, "cannot be reached", target{}.explain(&net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}))
}

func TestAPortThatAnotherDoctorTriesIsNoFault(t *testing.T) {
	bound := crypt.Must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	defer bound.Close()
	go func() {
		conn, err := bound.AcceptTCP()
		if err != nil {
			return
		}
		_ = bound.Close()
		_ = conn.SetLinger(0) // Close then sends a reset.
		_ = conn.Close()
	}()
	keeper := target{address: bound.Addr().String(), mayBeOff: true, verify: func(tls.ConnectionState) error { return nil }}
	expect(t, OK, "nothing is listening", checkTargets(t.Context(), []target{keeper})...)
}

// The server is node n2, and its clock is an hour ahead.
func TestPortsAndClockOfANode(t *testing.T) {
	ca := crypt.Must(identity.NewCA("prod", time.Hour))
	cert, key, err := ca.Issue(identity.RoleNode, "n2", []string{"127.0.0.1"}, time.Hour)
	id := crypt.Must(identity.FromPEM(ca.PEM(), crypt.Must(cert, err), key))
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{crypt.Must(tls.X509KeyPair(cert, key))}}
	server.StartTLS()
	defer server.Close()
	ctx, address := t.Context(), server.Listener.Addr().String()
	n1, n2 := verifier(id, identity.RoleNode, "n1"), verifier(id, identity.RoleNode, "n2")
	ports := []listener{{"tcp", address}}

	expect(t, OK, "reaches n2", checkTargets(ctx, []target{{name: "n2", address: address, verify: n2}})...)
	expect(t, Failed, "could not be verified as n1", checkTargets(ctx, []target{{name: "n1", address: address, verify: n1}})...)
	expect(t, OK, "n2 listens", checkListeners(ctx, "n2", n2, ports)...)
	expect(t, Failed, "already in use", checkListeners(ctx, "n1", n1, ports)...)

	n := &node{cfg: config.Config{Members: []config.Member{{ID: "n2", API: address}}}}
	n.cfg.APIIdentity.CA = filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(n.cfg.APIIdentity.CA, ca.PEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, Failed, "behind that of node n2", n.checkClocks(ctx)...)

	server.Close()
	expect(t, OK, "nothing is listening", checkTargets(ctx, []target{{address: address, mayBeOff: true}})...)
	expect(t, Failed, "refuses connections", checkTargets(ctx, []target{{address: address}})...)
}

func TestClockOfAnotherMachine(t *testing.T) {
	now := time.Now()
	if skew := leastSkew(now, now.Add(time.Minute), now.Add(time.Minute), now.Add(time.Hour)); skew != 0 {
		t.Errorf("a slow login counts as a skew of %s", skew)
	}
	for want, at := range map[string]time.Time{"ahead of": now.Add(time.Hour), "behind": now.Add(-time.Hour)} {
		t.Setenv("REPORT", string(crypt.Must(json.Marshal([]Report{{Began: at, Ended: at}}))))
		expect(t, Failed, want+" that of the workstation", remote(t.Context(), `sh -c 'echo "$REPORT"'`, "m1").Results...)
	}
	expect(t, Failed, "printed no report", remote(t.Context(), "true", "m1").Results...)
}

func TestDisk(t *testing.T) {
	dir := t.TempDir()
	n := &node{cfg: config.Default()}
	n.cfg.Node.DataDir = filepath.Join(dir, "not/yet")
	expect(t, Warning, "audit log", n.evaluateSpace(dir, 1<<30))
	expect(t, OK, "free", n.evaluateSpace(dir, 8<<30))
	n.cfg.Limits.FreeFloorBytes = 1 << 60
	expect(t, Failed, "takes no writes", n.checkDisk(t.Context())...)
	if left := crypt.Must(os.ReadDir(dir)); len(left) > 0 {
		t.Errorf("the check has left %v", left)
	}
}

func TestKafka(t *testing.T) {
	broker := crypt.Must(commitlog.StartBroker(commitlog.BrokerConfig{Memory: true}))
	defer broker.Close()
	cfg := config.Config{Cluster: config.ClusterConfig{Name: "prod", ID: "1"}, Log: config.LogConfig{Brokers: broker.Addrs(), Partitions: 2}}
	expect(t, Failed, "prod.log is missing", checkKafka(t.Context(), cfg, nil)...)

	rebuilt := commitlog.Config{Brokers: broker.Addrs(), Cluster: "prod", Partitions: 2, Generation: 1}
	if err := commitlog.Init(t.Context(), rebuilt); err != nil {
		t.Fatal(err)
	}
	expect(t, OK, "all 3 partitions", checkKafka(t.Context(), cfg, nil)...)
	cfg.Log.Partitions++
	expect(t, Failed, "number of partitions", checkKafka(t.Context(), cfg, nil)...)
	cfg.PartitionsUnset = true
	expect(t, OK, "settings are right", checkKafka(t.Context(), cfg, nil)...)
	_ = broker.Close()
	expect(t, Failed, fmt.Sprintf("broker %s refuses", cfg.Log.Brokers[0]), checkKafka(t.Context(), cfg, nil)...)
}

func TestKafkaThatLacksARequest(t *testing.T) {
	for hidden, want := range map[kmsg.Key]State{kmsg.OffsetForLeaderEpoch: Failed, kmsg.DeleteRecords: Warning} {
		var kafka *kfake.Cluster
		broker := crypt.Must(commitlog.StartBroker(commitlog.BrokerConfig{Memory: true, NewCluster: func(o ...kfake.Opt) (_ *kfake.Cluster, err error) {
			kafka, err = kfake.NewCluster(o...)
			return kafka, err
		}}))
		defer broker.Close()
		if err := commitlog.Init(t.Context(), commitlog.Config{Brokers: broker.Addrs(), Cluster: "prod", Partitions: 1}); err != nil {
			t.Fatal(err)
		}
		faults.HideRequest(kafka, hidden)
		cfg := config.Config{Cluster: config.ClusterConfig{Name: "prod", ID: "1"}, Log: config.LogConfig{Brokers: broker.Addrs(), Partitions: 1}}
		results := checkKafka(t.Context(), cfg, nil)
		expect(t, want, hidden.Name(), results[len(results)-1])
	}
}
