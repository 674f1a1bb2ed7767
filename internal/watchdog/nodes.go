package watchdog

import (
	"context"
	"crypto/tls"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
)

const (
	askTimeout = 3 * time.Second
	maxMessage = 128 // bytes of a list of brokers
)

// report is what a node has last said. It is empty if the node has not answered.
type report struct {
	node    string
	reached []int32
}

// misses reports whether the node reaches other brokers, but not this one. A node that reaches none is at fault itself.
func (r report) misses(broker int32) bool {
	return len(r.reached) > 0 && !slices.Contains(r.reached, broker)
}

// nodes asks each node which brokers it reaches. To a broker's certificate on the port between nodes, a node answers
// with their ids as a JSON array.
type nodes struct {
	identity  *identity.Identity
	addresses []string

	mu     sync.Mutex
	latest []report // in the order of addresses
}

func newNodes(list []string, own *identity.Identity) (*nodes, error) {
	if len(list) == 0 {
		return nil, dsv.Invalid("--nodes", "is missing: dsvctl install sets it for the unit")
	}
	n := &nodes{identity: own}
	for _, item := range list {
		id, addr, _ := strings.Cut(item, "=")
		_, err := dsv.ParseNodeID(id)
		repeated := slices.ContainsFunc(n.latest, func(r report) bool { return r.node == id })
		if err != nil || repeated || address.CheckDial(addr) != nil {
			return nil, dsv.Invalid("--nodes", fmt.Sprintf("%q must be ID=HOST:PORT, once for each node", item))
		}
		n.addresses = append(n.addresses, addr)
		n.latest = append(n.latest, report{node: id})
	}
	return n, nil
}

// reports returns one report for each node.
func (n *nodes) reports() []report {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.latest)
}

// poll asks until ctx ends. A node that hangs delays no other.
func (n *nodes) poll(ctx context.Context) {
	lists.Parallel(n.reports(), func(i int, r report) {
		for sleep.For(ctx, interval) {
			r.reached = n.ask(ctx, dsv.NodeID(r.node), n.addresses[i])
			n.mu.Lock()
			n.latest[i] = r
			n.mu.Unlock()
		}
	})
}

// ask returns nil unless the node proves its name and answers.
func (n *nodes) ask(ctx context.Context, node dsv.NodeID, addr string) []int32 {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	dialer := tls.Dialer{Config: n.identity.ClientTLS(n.identity.ID().Peer(identity.RoleNode, node))}
	conn, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	return readBrokers(conn)
}

// Answer is a node's side of a connection from a watchdog.
func Answer(conn io.Writer, contacts []commitlog.BrokerContact) {
	reached := lists.FilterMap(contacts, func(c commitlog.BrokerContact) (int32, bool) {
		return c.ID, c.Silence == commitlog.NoOutage
	})
	_ = json.MarshalWrite(conn, reached) // The watchdog asks again.
}

// readBrokers returns nil for anything but a short list of ids.
func readBrokers(r io.Reader) []int32 {
	var brokers []int32
	err := json.UnmarshalDecode(jsontext.NewDecoder(io.LimitReader(r, maxMessage)), &brokers)
	if err != nil {
		return nil
	}
	return brokers
}
