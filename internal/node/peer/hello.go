package peer

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// In every version, a hello begins with helloMagic and the version, so that any two nodes can detect a mismatch.
const (
	helloMagic = "DSVP"
	// Nodes with different wireVersions do not connect, so a cluster cannot be upgraded node by node
	// across them. Raise it only for a change that the other side must not ignore.
	wireVersion = 8
)

// maxStores is how many stores a hello may prove.
const maxStores = 4

// errVersion refuses a node of another version. The detail names both.
var errVersion = dsv.E(dsv.KindInvalid, "protocol_version", "")

// errRefused wraps the reason that the other node has sent.
var errRefused = errors.New("peer: refused")

func appendHello(b []byte, h *wire.Hello) []byte {
	p := append([]byte(helloMagic), wireVersion)
	p = append(p, wire.Marshal(h)...)
	return append(appendHeader(b, frameHello, 0, len(p)), p...)
}

func parseHello(p []byte) (*wire.Hello, error) {
	rest, ok := bytes.CutPrefix(p, []byte(helloMagic))
	if !ok || len(rest) == 0 {
		return nil, fmt.Errorf("%w: not a hello of a DSV node", errFrame)
	}
	if rest[0] != wireVersion {
		return nil, dsv.E(errVersion.Kind, errVersion.Code, fmt.Sprintf("versions %d and %d of the protocol between nodes are "+
			"incompatible: run the same version of DSV on all nodes", rest[0], wireVersion))
	}
	h := new(wire.Hello)
	if err := wire.Unmarshal(rest[1:], h, maxStores); err != nil {
		return nil, fmt.Errorf("%w: %w", errFrame, err)
	}
	if _, err := dsv.ParseNodeID(h.Node); err != nil {
		return nil, fmt.Errorf("%w: %w", errFrame, err)
	}
	return h, nil
}

// readHello reads the peer's hello, or the error frame with which the peer refuses this node's.
func readHello(r io.Reader) (*wire.Hello, error) {
	var scratch [lengthSize + frameOverhead]byte
	h, err := readHeader(r, &scratch, maxHello)
	if err != nil {
		return nil, err
	}
	b := make([]byte, h.size)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	switch {
	case h.typ == frameHello:
		return parseHello(b)
	case h.typ == frameError && h.id == 0:
		return nil, fmt.Errorf("%w: %w", errRefused, decodeError(b))
	}
	return nil, fmt.Errorf("%w: type %d before the hello", errFrame, h.typ)
}
