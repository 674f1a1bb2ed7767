package cluster

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// OperatorRequest is the request that an operator's command has sent to somebody who impersonates a node.
type OperatorRequest struct {
	Want      string
	Partition dsv.Partition
	conn      *tls.Conn
}

// ImpersonateNode reads a request as a node does, and proves to its sender that it has the member key with the given
// seed.
func ImpersonateNode(conn *tls.Conn, clusterID string, member dsv.Secret) (OperatorRequest, error) {
	q := OperatorRequest{conn: conn}
	if _, err := io.ReadFull(conn, make([]byte, 4)); err != nil {
		return q, err
	}
	if err := json.NewDecoder(conn).Decode(&q); err != nil {
		return q, err
	}
	state := conn.ConnectionState()
	exported, err := state.ExportKeyingMaterial(dsv.CommandExporter, nil, 32)
	return q, q.Send(proof.Sign(ed25519.NewKeyFromSeed(member.Reveal()), proof.Answer, clusterID, nil, exported, fmt.Appendf(nil, "%s %d", q.Want, q.Partition)), err)
}

// Send sends one part of the answer. It takes what a Marshal returns.
func (q OperatorRequest) Send(b []byte, fault error) error {
	_, err := q.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return errors.Join(fault, err)
}
