package custodian

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// NodeStatus is the state of one node, as a custodian's query found it.
type NodeStatus struct {
	Node         dsv.NodeID `json:"node"`
	API          string     `json:"api"`
	Reached      bool       `json:"reached"`
	Sealed       bool       `json:"sealed"`  // the node waits for its root key
	ShareValid   bool       `json:"good"`    // this custodian can decrypt the share that the node stores
	Submitted    bool       `json:"given"`   // the node has this custodian's share, or the share was sent to it
	SharesNeeded int        `json:"missing"` // how many more shares a sealed node needs
	Threshold    int        `json:"need"`
	Total        int        `json:"of"`
	Problem      string     `json:"problem,omitempty"`
	Warning      string     `json:"warning,omitempty"`

	roster *Roster
}

// QueryNodes fetches this custodian's encrypted share from every node and decrypts it. If submit is set, it sends the
// decrypted share back to each sealed node. It takes at most 10 seconds.
func (k *Key) QueryNodes(ctx context.Context, submit bool) []NodeStatus {
	return k.queryNodes(ctx, k.Cluster.Nodes, submit)
}

func (k *Key) queryNodes(ctx context.Context, nodes []Node, submit bool) []NodeStatus {
	out := make([]NodeStatus, len(nodes))
	lists.Parallel(nodes, func(i int, n Node) {
		status, share := k.queryNode(ctx, n, nil)
		defer clear(share)
		if submit && status.Sealed && status.ShareValid {
			var resent []byte
			status, resent = k.queryNode(ctx, n, share)
			clear(resent)
			status.Submitted = true // even if the node denies it, since the share may have reached the node
		}
		out[i] = status
	})
	return out
}

// queryNode sends one request to a node, with the share in submit unless that is nil. It returns this custodian's
// decrypted share, which the caller wipes.
func (k *Key) queryNode(ctx context.Context, n Node, submit []byte) (status NodeStatus, share []byte) {
	status = NodeStatus{Node: n.ID, API: n.API}
	a, expiry, err := k.exchange(ctx, n, submit)
	if err != nil {
		status.Problem = err.Error()
		return status, nil
	}
	status.Reached, status.Sealed, status.Submitted, status.SharesNeeded, status.Problem = true, a.Sealed, a.Submitted, a.SharesNeeded, a.Problem
	if time.Now().After(expiry) {
		status.Warning = "its certificate ended at " + expiry.UTC().Format(time.RFC3339)
	}
	switch {
	case a.Cluster != k.Cluster.ID:
		status.Problem = "it is of another cluster with the same name (id " + a.Cluster + ")"
	case a.Share != nil:
		status.Threshold, status.Total = a.Share.Threshold, a.Share.Total
		status.roster = a.Roster
		if k.key == nil {
			return status, nil
		}
		if share, err = a.Share.decrypt(k, k.Cluster.ID, n.ID); err != nil {
			status.Problem = cmp.Or(status.Problem, err.Error())
		}
		status.ShareValid = err == nil
	}
	return status, share
}

// maxResponseSize is the largest response, in bytes.
const maxResponseSize = 64 << 10

// clientTimeout bounds one exchange, so that a node that hangs does not keep the others from getting their shares.
var clientTimeout = exchangeTimeout

// exchange sends one request and reads the response. It also returns the expiry of the node's certificate.
func (k *Key) exchange(ctx context.Context, n Node, share []byte) (a Response, expiry time.Time, err error) {
	conf, err := k.Cluster.TLS(n.ID, Protocol)
	if err != nil {
		return a, expiry, err
	}
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	raw, err := k.Dial.TCP(ctx, n.API)
	if err != nil {
		return a, expiry, fmt.Errorf("it does not answer: %w", err)
	}
	conn := tls.Client(raw, conf) // the first write makes the handshake
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	request := make([]byte, 0, idSize+shareSize)
	request = append(append(request, k.Custodian().id()...), share...)[:idSize+shareSize]
	defer clear(request)
	if _, err = conn.Write(request); err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxResponseSize)).Decode(&a)
	}
	if err != nil {
		return a, expiry, fmt.Errorf("it does not answer: %w", err)
	}
	return a, conn.ConnectionState().PeerCertificates[0].NotAfter, nil
}

// TLS returns a client configuration for a protocol other than HTTP. It requires the certificate of the given node,
// issued by the cluster's CA. An expired certificate is accepted only for as long as a node can still start with it, so
// an attacker who finds an older one cannot pose as the node and relay its shares.
func (c *Cluster) TLS(node dsv.NodeID, protocol string) (*tls.Config, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(c.CA)) {
		return nil, errors.New("the key custodian's file has no certificate under cluster.authority: take it from another copy")
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol},
		InsecureSkipVerify: true, // no host name: VerifyConnection checks the chain and the ID
		VerifyConnection: func(cs tls.ConnectionState) error {
			if err := identity.VerifyChain(roots, cs.PeerCertificates, x509.ExtKeyUsageServerAuth, identity.ExpiryGrace); err != nil {
				return fmt.Errorf("its certificate is of another authority, so it may be a node of another cluster. "+
					"After a change of the authority, add --cluster FILE with the new people/cluster.yaml "+
					"(docs/runbooks/power-cut.md): %w", err)
			}
			id, err := identity.PeerID(&cs)
			if err == nil && (id.Cluster != c.Name || id.Role != identity.RoleNode || id.NodeID() != node) {
				err = fmt.Errorf("it is %s, not node %s of cluster %s", id, node, c.Name)
			}
			return err
		},
	}, nil
}
