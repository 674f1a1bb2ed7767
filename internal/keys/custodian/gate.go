package custodian

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// Protocol is the ALPN name of the unseal protocol.
const Protocol = "dsv-unseal/1"

const (
	idSize    = 32
	shareSize = 33

	exchangeTimeout = 5 * time.Second // for one request and its response
	maxConns        = 64              // open at a time
)

// Response is a node's reply to a custodian.
type Response struct {
	Cluster      string `json:"cluster"` // id
	Sealed       bool   `json:"sealed"`  // the node waits for its root key
	Share        *Share `json:"share,omitempty"`
	Submitted    bool   `json:"given,omitempty"`   // the node has this custodian's share
	SharesNeeded int    `json:"missing,omitempty"` // shares that the node still needs, from any custodian
	Problem      string `json:"problem,omitempty"`

	Roster *Roster `json:"roster,omitempty"` // set only if Share is set
}

// Gate accepts shares from custodians while a node waits for its root key. It is safe for concurrent use.
type Gate struct {
	File    string // the file that WriteShares writes
	Cluster string // id
	Keepers *keeper.Client
	Log     *slog.Logger
	OnShare func(custodian string) // if set, is called once for each correct share
	Roster  func() *Roster         // if set, returns the members, or nil if they are unknown

	mu        sync.Mutex
	rootCheck *keeper.Check     // identifies the store's root key; nil if the node does not remember it
	shares    map[string][]byte // secret shares by their digest; nil unless the gate accepts shares
	conns     limit.Conns
}

// StartAccepting makes the gate accept shares. rootCheck identifies the root key, or is nil if the node does not remember it.
func (g *Gate) StartAccepting(rootCheck *keeper.Check) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rootCheck, g.shares = rootCheck, map[string][]byte{}
}

// StopAccepting wipes the received shares and accepts no more. Call it when the node has its root key or gives up.
func (g *Gate) StopAccepting() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wipeShares()
}

func (g *Gate) wipeShares() {
	for _, share := range g.shares {
		clear(share)
	}
	g.shares = nil
}

// Serve answers one request of an unauthenticated client, and closes conn.
func (g *Gate) Serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(exchangeTimeout))
	g.conns.AddByHost(conn, maxConns)
	defer g.conns.Remove(conn)
	var request [idSize + shareSize]byte
	defer clear(request[:])
	if _, err := io.ReadFull(conn, request[:]); err != nil {
		return
	}
	a := g.respond(request[:idSize], request[idSize:])
	if a.Share != nil && g.Roster != nil {
		a.Roster = g.Roster()
	}
	_ = json.NewEncoder(conn).Encode(a)
}

func (g *Gate) respond(keyID, share []byte) Response {
	list, err := readShares(g.File)
	g.mu.Lock()
	defer g.mu.Unlock()
	a := Response{Cluster: g.Cluster, Sealed: g.shares != nil}
	if g.rootCheck != nil {
		list = slices.DeleteFunc(list, func(s Share) bool { return !bytes.Equal(s.Check, g.rootCheck.Value[:]) })
	}
	i := slices.IndexFunc(list, func(s Share) bool { return bytes.Equal(s.KeyID, keyID) })
	switch {
	case i >= 0:
		a.Share = &list[i]
	case err != nil:
		a.Problem = err.Error()
	case len(list) == 0:
		a.Problem = "the key custodians' shares on this node belong to another root key than its data: take both from one backup"
	default:
		a.Problem = "this key is not among those of this node's key custodians"
	}
	if a.Share == nil || !a.Sealed {
		return a
	}
	if share[shareSize-1] != 0 { // the last byte is the share's x, which is never 0
		g.accept(&a, list, share)
	}
	a.Submitted = g.shares[string(a.Share.Digest)] != nil
	if a.Sealed {
		a.SharesNeeded = max(a.Share.Threshold-len(g.received(list)), 0)
	}
	return a
}

// accept keeps the share if it is correct. Once there are enough, it passes them to the keeper client to unseal the node.
func (g *Gate) accept(a *Response, list []Share, share []byte) {
	if !a.Share.matchesDigest(share) {
		a.Problem = "this is not the share that was sealed to " + a.Share.Name
		g.Log.Debug("a wrong share of the root key was refused", "person", a.Share.Name) // only Debug, since anybody can flood the log with these
		return
	}
	if g.shares[string(a.Share.Digest)] == nil {
		g.shares[string(a.Share.Digest)] = bytes.Clone(share)
		if g.OnShare != nil {
			g.OnShare(a.Share.Name)
		}
	}
	have := g.received(list)
	g.Log.Warn("a key custodian gave a share of the root key", "person", a.Share.Name, "have", len(have), "need", a.Share.Threshold)
	if len(have) < a.Share.Threshold {
		return
	}
	check := keeper.Check{Generation: a.Share.Generation, Value: [32]byte(a.Share.Check)}
	if g.rootCheck != nil {
		check.Generation = max(check.Generation, g.rootCheck.Generation)
	}
	if err := g.Keepers.Unseal(have[:a.Share.Threshold], check); err != nil {
		a.Problem = err.Error()
		return
	}
	g.wipeShares()
	a.Sealed = false
}

// received returns the submitted shares that belong to list.
func (g *Gate) received(list []Share) [][]byte {
	return lists.FilterMap(list, func(s Share) ([]byte, bool) {
		share := g.shares[string(s.Digest)]
		return share, share != nil
	})
}
