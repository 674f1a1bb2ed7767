package keeper

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/lists"
)

// DefaultPollInterval is how often a node asks a keeper whether it still holds the node's share.
const DefaultPollInterval = time.Second

// ClientConfig is what a node knows about its keepers.
type ClientConfig struct {
	Cluster string // id, 1 to 255 bytes
	Node    dsv.NodeID
	// Keepers lists 2 to MaxKeepers keepers, in any order.
	Keepers []dsv.KeeperAddress
	// Threshold is how many shares rebuild the key. It must be at least 2 and more than half of the keepers, so that
	// two root keys cannot both reach it. If the existing key has another threshold, Run splits it again once every
	// keeper answers.
	Threshold int
	Dial      dial.Func
	// TLS is the client side of mutual TLS towards one keeper; it must check
	// that the server is that keeper.
	TLS          func(keeper dsv.NodeID) *tls.Config
	Insecure     bool            // allows a nil TLS; for simulations only
	Logger       *slog.Logger    // nil: silent
	PollInterval time.Duration   // 0 = DefaultPollInterval
	Bootstrap    BootstrapLimits // for making a new root key; zero = DefaultBootstrapLimits
}

// Client is the node's side of the protocol. It gets the root key at start (Obtain), and makes sure that every keeper
// holds its share while the node runs (Run).
type Client struct {
	cfg      ClientConfig // Keepers sorted by id
	log      *slog.Logger
	conns    []*keeperConn              // in the order of cfg.Keepers
	reshares chan func(context.Context) // from Reshare to Run, which calls them with its context

	reason atomic.Value // a string: see Reason

	mu           sync.Mutex
	split        *split // nil before Obtain and after Close
	custodianKey *split // rebuilt from the custodians' shares, until Obtain takes it

	// Obtain and Run alone use these, and never at the same time.
	bootstrapping  bool                // Obtain is running for a new directory, and does its own logging
	lastContact    time.Time           // when the keepers were last seen without a majority for another split
	newest         uint64              // highest generation that the keepers showed
	hadShare       map[dsv.NodeID]bool // the keepers that were seen holding their own share of split
	resharing      bool                // reshare is running
	next           *split              // the new split of the same key, while reshare is running
	forceOverwrite bool                // overwrite any other split, since this one was just obtained or chosen
}

// NewClient returns a client without contacting any keeper. The caller must ensure that no two keepers have the same
// ShareIndex, and must validate the sets that it passes to Reshare.
func NewClient(cfg ClientConfig) (*Client, error) {
	switch n, k := len(cfg.Keepers), cfg.Threshold; {
	case n > MaxKeepers || k < 2 || k > n || 2*k <= n:
		return nil, dsv.Invalid("keepers.threshold", "must be at least 2, and more than half of the keepers, who must not be too many")
	case cfg.Cluster == "" || len(cfg.Cluster) > maxClusterIDLen:
		return nil, dsv.Invalid("cluster.id", "must have 1 to 255 characters")
	case (cfg.TLS == nil) != cfg.Insecure:
		return nil, errors.New("keeper: TLS is needed towards keepers")
	}
	cfg.PollInterval = cmp.Or(cfg.PollInterval, DefaultPollInterval)
	cfg.Bootstrap = cmp.Or(cfg.Bootstrap, DefaultBootstrapLimits)
	c := &Client{cfg: cfg, log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), reshares: make(chan func(context.Context))}
	c.reason.Store("no keeper was asked for the root key yet")
	c.connect(cfg.Keepers, attemptTimeout)
	return c, nil
}

// connect replaces the client's keepers with list, using new connections whose requests time out after timeout. Keepers
// that stay keep their status and alarm.
func (c *Client) connect(list []dsv.KeeperAddress, timeout time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := map[dsv.KeeperAddress]*keeperConn{}
	for _, kc := range c.conns {
		kc.http.CloseIdleConnections()
		was[kc.KeeperAddress] = kc
	}
	c.cfg.Keepers = slices.SortedFunc(slices.Values(list), func(a, b dsv.KeeperAddress) int { return cmp.Compare(a.Keeper, b.Keeper) })
	c.conns = make([]*keeperConn, len(list))
	for i, k := range c.cfg.Keepers {
		c.conns[i] = newKeeperConn(k, c.cfg, timeout)
		if old := was[k]; old != nil {
			c.conns[i].status, c.conns[i].alarm = old.status, old.alarm
		}
	}
}

// Status returns the last known status of each keeper, sorted by id.
func (c *Client) Status() []dsv.KeeperStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	return lists.Map(c.conns, func(kc *keeperConn) dsv.KeeperStatus { return kc.status })
}

// ActiveSet returns the keepers in use. While a reshare is under way, these are the new keepers.
func (c *Client) ActiveSet() dsv.KeeperSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	return dsv.KeeperSet{Threshold: c.cfg.Threshold, Keepers: c.cfg.Keepers}
}

// Threshold returns how many shares currently rebuild the root key.
func (c *Client) Threshold() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.split == nil {
		return c.cfg.Threshold
	}
	return c.split.threshold
}

// Alarms returns a message for each keeper that has held a foreign share since the client started.
func (c *Client) Alarms() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return lists.FilterMap(c.conns, func(kc *keeperConn) (string, bool) { return kc.alarm, kc.alarm != "" })
}

func (c *Client) raiseAlarm(kc *keeperConn, alarm string) {
	c.mu.Lock()
	known := kc.alarm == alarm
	kc.alarm = alarm
	c.mu.Unlock()
	if !known {
		c.log.Error(alarm)
	}
}

// Reason says why there is no root key yet. It returns "" once there is one.
func (c *Client) Reason() string { return c.reason.Load().(string) }

func (c *Client) setReason(text string) {
	if c.reason.Swap(text) != text && text != "" && !c.bootstrapping {
		c.log.Warn(text)
	}
}

// Close wipes the shares and closes idle connections. Obtain and Run must have returned, which they do when their
// context is done. Close may be called more than once.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.split.wipe()
	c.custodianKey.wipe()
	c.split, c.custodianKey = nil, nil
	for _, kc := range c.conns {
		kc.http.CloseIdleConnections()
	}
}

// updateStatus stores a keeper's latest status, and logs what has changed.
func (c *Client) updateStatus(kc *keeperConn, seen dsv.KeeperStatus) {
	c.mu.Lock()
	old := kc.status
	seen.Keeper, seen.Addr, seen.LastSeen = kc.Keeper, kc.Addr, old.LastSeen
	if seen.Reachable {
		seen.LastSeen.Time = time.Now()
	}
	kc.status = seen
	c.mu.Unlock()
	switch {
	case c.bootstrapping:
	case seen.Problem != "" && seen.Problem != old.Problem:
		c.log.Warn("keeper "+seen.Problem, "keeper", seen.Keeper, "addr", seen.Addr)
	case seen.Holds && !old.Holds:
		c.log.Info("keeper is well", "keeper", seen.Keeper, "generation", seen.Generation)
	}
}
