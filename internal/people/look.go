package people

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
	"github.com/dsvault/dsv/internal/identity"
)

// Look is how a person found a node.
type Look struct {
	Node    dsv.NodeID `json:"node"`
	API     string     `json:"api"`
	Reached bool       `json:"reached"`
	Sealed  bool       `json:"sealed"`  // it waits for its root key
	Good    bool       `json:"good"`    // the share that it has for this person can be opened
	Given   bool       `json:"given"`   // it has taken this person's share, or that was sent to it
	Missing int        `json:"missing"` // how many people's shares a sealed node still needs
	Need    int        `json:"need"`
	Of      int        `json:"of"`
	Problem string     `json:"problem,omitempty"`
	Warning string     `json:"warning,omitempty"`

	roster *Roster
}

// Look asks every node for its share for this person and opens it. With give it gives the
// share back to each node that waits for it. It takes 10 seconds at most.
func (k *Key) Look(ctx context.Context, give bool) []Look {
	return k.lookAt(ctx, k.Cluster.Nodes, give)
}

func (k *Key) lookAt(ctx context.Context, nodes []Node, give bool) []Look {
	out := make([]Look, len(nodes))
	lists.AtOnce(nodes, func(i int, n Node) {
		l, share := k.look(ctx, n, nil)
		defer clear(share)
		if give && l.Sealed && l.Good {
			var again []byte
			l, again = k.look(ctx, n, share)
			clear(again)
			l.Given = true // whatever the node says: it may have the share now
		}
		out[i] = l
	})
	return out
}

// look has one conversation, in which it gives a share unless that is nil. It returns the
// share that was sealed to this person, which the caller wipes.
func (k *Key) look(ctx context.Context, n Node, give []byte) (l Look, share []byte) {
	l = Look{Node: n.ID, API: n.API}
	a, ends, err := k.ask(ctx, n, give)
	if err != nil {
		l.Problem = err.Error()
		return l, nil
	}
	l.Reached, l.Sealed, l.Given, l.Missing, l.Problem = true, a.Sealed, a.Given, a.Missing, a.Problem
	if time.Now().After(ends) {
		l.Warning = "its certificate ended at " + ends.UTC().Format(time.RFC3339)
	}
	switch {
	case a.Cluster != k.Cluster.ID:
		l.Problem = "it is of another cluster with the same name (id " + a.Cluster + ")"
	case a.Share != nil:
		l.Need, l.Of = a.Share.Need, a.Share.Of
		l.roster = a.Roster
		if k.key == nil {
			return l, nil
		}
		if share, err = a.Share.open(k, k.Cluster.ID, n.ID); err != nil {
			l.Problem = cmp.Or(l.Problem, err.Error())
		}
		l.Good = err == nil
	}
	return l, share
}

// maxAnswer bounds an answer in bytes.
const maxAnswer = 64 << 10

// askTime bounds a conversation, so that a node that hangs keeps no other from its share.
var askTime = talkTime

// ask has one conversation. ends is when the node's certificate ends.
func (k *Key) ask(ctx context.Context, n Node, share []byte) (a Answer, ends time.Time, err error) {
	conf, err := k.Cluster.TLS(n.ID, Protocol)
	if err != nil {
		return a, ends, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	raw, err := k.Dial.TCP(ctx, n.API)
	if err != nil {
		return a, ends, fmt.Errorf("it does not answer: %w", err)
	}
	conn := tls.Client(raw, conf) // the first write makes the handshake
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	said := make([]byte, 0, idSize+shareSize)
	said = append(append(said, k.Person().id()...), share...)[:idSize+shareSize]
	defer clear(said)
	if _, err = conn.Write(said); err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxAnswer)).Decode(&a)
	}
	if err != nil {
		return a, ends, fmt.Errorf("it does not answer: %w", err)
	}
	return a, conn.ConnectionState().PeerCertificates[0].NotAfter, nil
}

// TLS demands the certificate of that node, from the cluster's authority, for a protocol that is
// not HTTP. An expired certificate is accepted for as long as a node can still start with it. So
// whoever finds an older certificate cannot pose as the node and pass its shares on.
func (c *Cluster) TLS(node dsv.NodeID, protocol string) (*tls.Config, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(c.Authority)) {
		return nil, errors.New("the key custodian's file has no certificate under cluster.authority: take it from another copy")
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol},
		InsecureSkipVerify: true, // no host name: VerifyConnection checks the chain and the ID
		VerifyConnection: func(cs tls.ConnectionState) error {
			if err := identity.VerifyChain(roots, cs.PeerCertificates, x509.ExtKeyUsageServerAuth, identity.Grace); err != nil {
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
