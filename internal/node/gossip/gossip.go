package gossip

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	probeInterval     = time.Second // one other node is probed in each interval
	broadcastInterval = time.Second
	rejoinInterval    = 5 * time.Second
	pushPullTimeout   = 2 * time.Second // limit of one exchange

	// maxProgress is how many partitions one State reports on, so that it fits into a packet.
	maxProgress = 48
)

// Transport carries packets and streams.
type Transport = memberlist.Transport

// Config configures a Gossip.
type Config struct {
	Self        dsv.NodeID
	Incarnation dsv.Incarnation // of this process
	Software    string
	Level       uint32      // the highest format level that this node understands
	Sealed      func() bool // called each time that this node sends its State
	// Waiting returns the id of the finding that says why this node is sealed. It may be nil.
	Waiting func() string
	// Empty reports whether this node began with an empty disk, and does not have its shards yet. It may be nil.
	Empty func() bool
	// LogStance returns the generation of this node's log, and its divergence.Stance. It may be nil, and must not
	// block.
	LogStance func() (generation, stance uint32)
	// Progress returns how far this node has applied each partition, and OnProgress receives the same from another
	// member, for some partitions at a time. They may be nil, and must not block.
	Progress   func() []*wire.Progress
	OnProgress func(dsv.NodeID, []*wire.Progress)
	// Bind is the IP address and port to listen on, UDP and TCP.
	Bind string
	// Advertise is the host:port that others reach this node at; "" takes
	// Bind's, or a private address of the machine if that is 0.0.0.0.
	Advertise string
	Key       dsv.Secret // 32 bytes, the same on all nodes
	LogKey    dsv.Secret // encrypts States, so that a sender without it is ignored
	Transport Transport  // nil is UDP and TCP
	Logger    *slog.Logger
}

// Gossip sends this node's State to the other members, and keeps track of theirs.
type Gossip struct {
	cfg         Config
	ctx         context.Context
	stop        context.CancelFunc
	wg          sync.WaitGroup
	ml          *memberlist.Memberlist // set by Start
	stateCipher cipher.AEAD            // encrypts States, with a random nonce

	mu            sync.Mutex
	localState    *wire.State
	progressRound int // counts the calls of nextProgress
	members       map[dsv.NodeID]*member
}

// New makes a Gossip; nothing is opened before Start.
func New(cfg Config) *Gossip {
	g := &Gossip{cfg: cfg, stateCipher: newStateCipher(cfg.LogKey), members: map[dsv.NodeID]*member{},
		localState: &wire.State{Node: string(cfg.Self), Incarnation: cfg.Incarnation[:], Software: cfg.Software}}
	g.ctx, g.stop = context.WithCancel(context.Background())
	return g
}

// SetMembers sets the members, and the host:port at which to join each. Messages about other nodes are dropped.
func (g *Gossip) SetMembers(members map[dsv.NodeID]string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.members
	g.members = map[dsv.NodeID]*member{}
	for id, addr := range members {
		if id != g.cfg.Self {
			g.members[id] = cmp.Or(old[id], new(member))
			g.members[id].configAddr = addr
		}
	}
}

// Start opens the port, and then joins the other members and sends them this node's State until Close. It fails if the
// port cannot be opened or an address does not resolve. It must be called only once.
func (g *Gossip) Start(ctx context.Context) error {
	mc, err := g.memberlistConfig(ctx)
	if err != nil {
		return err
	}
	if mc.Transport == nil {
		if err := g.listen(mc); err != nil {
			return err
		}
	}
	g.ml, err = memberlist.Create(mc)
	// Messages are forwarded only from now on, or a forged one about this node could precede its own first alive
	// message.
	if t, ok := mc.Transport.(*transport); ok {
		g.wg.Go(t.forward)
	}
	if err != nil {
		return errors.Join(err, mc.Transport.Shutdown())
	}
	g.wg.Go(func() { g.repeat(g.rejoin, rejoinInterval) })
	g.wg.Go(func() { g.repeat(g.Broadcast, broadcastInterval) })
	return nil
}

func (g *Gossip) memberlistConfig(ctx context.Context) (*memberlist.Config, error) {
	mc := memberlist.DefaultLANConfig()
	mc.Name = string(g.cfg.Self)
	mc.SecretKey = g.cfg.Key.Reveal()
	mc.ProbeInterval, mc.PushPullInterval, mc.TCPTimeout = probeInterval, 10*time.Second, pushPullTimeout
	mc.EnableCompression = false
	mc.DeadNodeReclaimTime = time.Millisecond // a node may come back at another address as soon as it is dead
	mc.DNSConfigPath = os.DevNull             // names are resolved by package net alone
	mc.Logger = log.New(&logWriter{log: g.cfg.Logger}, "", 0)
	d := &delegate{g}
	mc.Delegate, mc.Events, mc.Alive, mc.Ping = d, d, d, d
	mc.Transport = g.cfg.Transport
	var err error
	if mc.BindAddr, mc.BindPort, err = hostPort(g.cfg.Bind); err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	if g.cfg.Advertise != "" {
		if mc.AdvertiseAddr, mc.AdvertisePort, err = hostPort(g.cfg.Advertise); err != nil {
			return nil, fmt.Errorf("advertise: %w", err)
		}
		ip, err := new(net.Resolver).LookupNetIP(ctx, "ip", mc.AdvertiseAddr)
		if err != nil {
			return nil, fmt.Errorf("advertise: %w: the name in this node's own row of members must resolve before it starts", err)
		}
		mc.AdvertiseAddr = ip[0].Unmap().String()
	}
	return mc, nil
}

func hostPort(s string) (string, int, error) {
	host, text, err1 := net.SplitHostPort(s)
	port, err2 := strconv.Atoi(text)
	return host, port, cmp.Or(err1, err2)
}

// repeat calls f now, and again once in each period, until Close.
func (g *Gossip) repeat(f func(), period time.Duration) {
	f()
	for sleep.UntilTick(g.ctx, period) {
		f()
	}
}

// rejoin joins the members that are not alive or not current. That is needed at the start, and after a network
// partition so long that both sides have declared each other dead. Where UDP is blocked, only this exchanges States.
func (g *Gossip) rejoin() {
	for _, m := range g.membersWhere(func(m *member) bool { return !m.alive || !m.current() }) {
		if _, err := g.ml.Join([]string{m.configAddr}); g.ctx.Err() != nil {
			return
		} else if err != nil {
			g.cfg.Logger.Debug("gossip: join", "addr", m.configAddr, "err", err)
		}
	}
}

// encodeState returns this node's current State, encrypted. It is addressed to one member, or to all if to is nil.
func (g *Gossip) encodeState(to *member) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.localState.Counter++
	if g.localState.To = nil; to != nil {
		g.localState.To = to.lastIncarnation
	} else {
		for _, m := range g.members {
			g.localState.To = append(g.localState.To, m.lastIncarnation...)
		}
	}
	g.localState.Level = g.cfg.Level
	g.localState.Sealed = g.cfg.Sealed()
	g.localState.Waiting = ""
	if g.localState.Sealed && g.cfg.Waiting != nil {
		g.localState.Waiting = g.cfg.Waiting()
	}
	g.localState.Empty = g.cfg.Empty != nil && g.cfg.Empty()
	if g.cfg.LogStance != nil {
		g.localState.Generation, g.localState.Stance = g.cfg.LogStance()
	}
	return g.encryptState(g.localState)
}

// nextProgress puts the next partitions into this node's State.
func (g *Gossip) nextProgress() {
	if g.cfg.Progress == nil {
		return
	}
	chunks := slices.Collect(slices.Chunk(g.cfg.Progress(), maxProgress))
	if len(chunks) == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.localState.Progress = chunks[g.progressRound%len(chunks)]
	g.progressRound++
}

// Broadcast sends this node's State to the others now, which also happens once a second. Call it after Start.
func (g *Gossip) Broadcast() {
	g.nextProgress()
	for _, to := range g.membersWhere(func(m *member) bool { return m.alive }) {
		if err := g.ml.SendToAddress(to.addr, g.encodeState(&to)); err != nil && g.ctx.Err() == nil {
			g.cfg.Logger.Debug("gossip: send", "to", to.addr.Name, "err", err)
		}
	}
}

// Leave announces a graceful stop to the others. It takes at most limit. Call it after Start and before Close.
func (g *Gossip) Leave(limit time.Duration) error {
	g.mu.Lock()
	g.localState.Leaving = true
	g.mu.Unlock()
	g.Broadcast()
	g.Broadcast() // twice, since a packet may be lost
	return g.ml.Leave(limit)
}

// Close ends what Start has begun, within about two seconds. Without Leave the others find out by
// themselves that this node is gone. Memberlist's own goroutines end a little later.
func (g *Gossip) Close() error {
	g.stop()
	defer g.wg.Wait()
	return g.ml.Shutdown()
}

// newStateCipher returns the cipher for States, whose key is derived from the log key.
func newStateCipher(logKey dsv.Secret) cipher.AEAD {
	key := crypt.Derive(logKey.Reveal(), "dsv gossip state v1")
	defer clear(key)
	return crypt.Must(cipher.NewGCMWithRandomNonce(crypt.Must(aes.NewCipher(key))))
}

func (g *Gossip) encryptState(s *wire.State) []byte {
	return g.stateCipher.Seal(nil, nil, wire.Marshal(s), nil)
}
