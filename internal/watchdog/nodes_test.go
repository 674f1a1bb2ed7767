package watchdog

import (
	"crypto/tls"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
)

const voters = "controller.quorum.voters = 1@a:9093,2@[::1]:7000,3@c:9093\r\n"

func loadBroker(t *testing.T, ca *identity.CA, settings string) (*Broker, error) {
	folder := t.TempDir()
	cert, key, err := ca.Issue(identity.RoleBroker, "broker", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"ca.crt": string(ca.PEM()), "tls.crt": string(cert), "tls.key": string(key), "server.properties": settings}
	for name, text := range files {
		writeFile(t, filepath.Join(folder, name), text)
	}
	return LoadBroker(folder)
}

func TestSettings(t *testing.T) {
	ca := crypt.Must(identity.NewCA("prod", 24*time.Hour))
	broker := crypt.Must(loadBroker(t, ca, "\ufeffnode.id=2\r\n#node.id=3\r\n"+voters))
	if broker.ID != 2 || !slices.Equal(broker.Addresses, []string{"a:9094", "[::1]:7001", "c:9094"}) {
		t.Errorf("got broker %d of %q", broker.ID, broker.Addresses)
	}
	for _, settings := range []string{"", "node.id=4\n" + voters, "node.id=2\ncontroller.quorum.voters=2@a:1"} {
		if _, err := loadBroker(t, ca, settings); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("%q: %v", settings, err)
		}
	}
	for _, list := range [][]string{nil, {"n1"}, {"n1=a"}, {"=a:1"}, {"n1=a:1", "n1=b:1"}} {
		if _, err := newNodes(list, broker.identity); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("%q: %v", list, err)
		}
	}
}

func TestANodeSpeaksOnlyForItself(t *testing.T) {
	ca := crypt.Must(identity.NewCA("prod", 24*time.Hour))
	cert, key, err := ca.Issue(identity.RoleNode, "n1", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	config := crypt.Must(identity.FromPEM(ca.PEM(), cert, key)).ServerTLS(identity.OnlyRoles(identity.RoleBroker))
	listener := crypt.Must(tls.Listen("tcp", "127.0.0.1:0", config))
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			Answer(conn, []commitlog.BrokerContact{{ID: 1, Silence: commitlog.BrokerUnresponsive}, {ID: 2}, {ID: 3}})
			_ = conn.Close()
		}
	}()

	n := &nodes{identity: crypt.Must(loadBroker(t, ca, "node.id=1\n"+voters)).identity}
	for node, want := range map[dsv.NodeID][]int32{"n1": {2, 3}, "n2": nil} {
		if got := n.ask(t.Context(), node, listener.Addr().String()); !slices.Equal(got, want) {
			t.Errorf("%s reaches %v, want %v", node, got, want)
		}
	}
	for _, answer := range []string{"", "[1,", `["1"]`, "[" + strings.Repeat("1,", maxMessage) + "1]"} {
		if got := readBrokers(strings.NewReader(answer)); got != nil {
			t.Errorf("%q is read as %v", answer, got)
		}
	}
}
