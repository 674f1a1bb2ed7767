package people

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
	"github.com/dsvault/dsv/internal/keeper"
)

// Protocol is the ALPN name of the unseal protocol.
const Protocol = "dsv-unseal/1"

const (
	idSize    = 32
	shareSize = 33

	exchangeTimeout = 5 * time.Second // for one request and its response
	maxTalks        = 64              // open at a time
)

// Response is a node's reply to a custodian.
type Answer struct {
	Cluster string `json:"cluster"` // id
	Sealed  bool   `json:"sealed"`  // the node waits for its root key
	Share   *Share `json:"share,omitempty"`
	Given   bool   `json:"given,omitempty"`   // the node has this custodian's share
	Missing int    `json:"missing,omitempty"` // shares that the node still needs, from any custodian
	Problem string `json:"problem,omitempty"`

	Roster *Roster `json:"roster,omitempty"` // set only if Share is set
}

// Gate accepts shares from custodians while a node waits for its root key. It is safe for concurrent use.
type Gate struct {
	File    string // the file that WriteShares writes
	Cluster string // id
	Keepers *keeper.Client
	Log     *slog.Logger
	Taken   func(custodian string) // if set, is called once for each correct share
	Roster  func() *Roster         // if set, returns the members, or nil if they are unknown

	mu    sync.Mutex
	known *keeper.Check     // identifies the store's root key; nil if the node does not remember it
	given map[string][]byte // secret shares by their digest; nil unless the gate accepts shares
	talks limit.Conns
}

// StartAccepting makes the gate accept shares. rootCheck identifies the root key, or is nil if the node does not remember it.
func (g *Gate) Wait(known *keeper.Check) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.known, g.given = known, map[string][]byte{}
}

// StopAccepting wipes the received shares and accepts no more. Call it when the node has its root key or gives up.
func (g *Gate) Done() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.done()
}

func (g *Gate) done() {
	for _, share := range g.given {
		clear(share)
	}
	g.given = nil
}

// Serve answers one request of an unauthenticated client, and closes conn.
func (g *Gate) Serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(exchangeTimeout))
	g.talks.Admit(conn, maxTalks)
	defer g.talks.Leave(conn)
	var said [idSize + shareSize]byte
	defer clear(said[:])
	if _, err := io.ReadFull(conn, said[:]); err != nil {
		return
	}
	a := g.answer(said[:idSize], said[idSize:])
	if a.Share != nil && g.Roster != nil {
		a.Roster = g.Roster()
	}
	_ = json.NewEncoder(conn).Encode(a)
}

func (g *Gate) answer(keyID, share []byte) Answer {
	list, err := readShares(g.File)
	g.mu.Lock()
	defer g.mu.Unlock()
	a := Answer{Cluster: g.Cluster, Sealed: g.given != nil}
	if g.known != nil {
		list = slices.DeleteFunc(list, func(s Share) bool { return !bytes.Equal(s.Check, g.known.Value[:]) })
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
		g.take(&a, list, share)
	}
	a.Given = g.given[string(a.Share.Digest)] != nil
	if a.Sealed {
		a.Missing = max(a.Share.Need-len(g.of(list)), 0)
	}
	return a
}

// accept keeps the share if it is correct. Once there are enough, it passes them to the keeper client to unseal the node.
func (g *Gate) take(a *Answer, list []Share, share []byte) {
	if !a.Share.fits(share) {
		a.Problem = "this is not the share that was sealed to " + a.Share.Name
		g.Log.Debug("a wrong share of the root key was refused", "person", a.Share.Name) // only Debug, since anybody can flood the log with these
		return
	}
	if g.given[string(a.Share.Digest)] == nil {
		g.given[string(a.Share.Digest)] = bytes.Clone(share)
		if g.Taken != nil {
			g.Taken(a.Share.Name)
		}
	}
	have := g.of(list)
	g.Log.Warn("a person gave a share of the root key", "person", a.Share.Name, "have", len(have), "need", a.Share.Need)
	if len(have) < a.Share.Need {
		return
	}
	check := keeper.Check{Generation: a.Share.Generation, Value: [32]byte(a.Share.Check)}
	if g.known != nil {
		check.Generation = max(check.Generation, g.known.Generation)
	}
	if err := g.Keepers.Unseal(have[:a.Share.Need], check); err != nil {
		a.Problem = err.Error()
		return
	}
	g.done()
	a.Sealed = false
}

// received returns the submitted shares that belong to list.
func (g *Gate) of(list []Share) [][]byte {
	return lists.Pick(list, func(s Share) ([]byte, bool) {
		share := g.given[string(s.Digest)]
		return share, share != nil
	})
}
