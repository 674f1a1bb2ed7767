package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gossip"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/process"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
)

// Node is one member of a cluster. Create it with New, then call Start once, and Close at the end.
type Node struct {
	cfg         config.Config
	env         Environment
	logger      *slog.Logger
	incarnation dsv.Incarnation

	// New creates these parts. The package comment describes them.
	creds      *credentials
	dir        *dataDir
	backend    *backend
	key        *rootKey
	custodians *custodians
	members    *membership
	follower   *logFollower
	monitor    *peerMonitor
	files      *fileWatcher
	api        *api.Server
	peers      *peer.Peers
	audit      *audit.Log

	// These parts are nil until the start has got far enough.
	pool   *peer.Pool
	gossip *gossip.Gossip
	opened atomic.Pointer[openedParts]
	source atomic.Pointer[recovery.Source] // answers the recovery protocol

	seal       seal
	start      startProgress
	backups    backupLedger
	schedule   backupSchedule
	auditCheck auditCheck
	alarms     health.Alarms
	stopping   atomic.Bool // see Drain
	restarts   bool        // Serve runs this Node, and so can start another one after it

	cancel    context.CancelFunc // ends the goroutines of wg; nil before Start
	wg        sync.WaitGroup
	ready     chan struct{}   // is closed when the node serves
	failed    context.Context // ends with the cause that fail was given
	setCause  context.CancelCauseFunc
	failOnce  sync.Once
	closeOnce sync.Once

	expiries expiryMetrics
}

// Start opens the node's ports and returns. In the background the node collects its root key and opens its store,
// and then it is Ready. The end of ctx does not end the node. After an error nothing runs.
func (n *Node) Start(ctx context.Context) error {
	ctx, n.cancel = context.WithCancel(context.WithoutCancel(ctx))
	opt, err := n.dir.obtainOptions()
	if err == nil {
		// Custodians may connect as soon as a port is open, so the gate must know first which root key to expect.
		n.custodians.gate.StartAccepting(opt.Known)
		_ = n.custodians.importShares(&opt) // unseal tries again, and returns the error.
		err = n.listen(ctx)
	}
	if err != nil {
		_ = n.Close()
		return err
	}

	n.wg.Go(func() {
		err := n.unseal(ctx, opt)
		switch {
		case err == nil || ctx.Err() != nil:
		case errors.Is(err, meta.ErrTooOld): // The next start would end in the same way, so the node stays sealed.
			n.logger.Error("this node has applied records that this version of DSV does not understand, "+
				"and waits for its upgrade", "err", err)
			n.source.Store(nil)
			n.seal.setCause(health.VersionTooOld.Because(err))
		default:
			n.fail(err)
		}
	})
	n.wg.Go(func() { n.watchFindings(ctx) })
	n.wg.Go(func() { process.OnHangup(ctx, n.env.Hangups, n.logger, n.Reload) })
	for _, id := range n.creds.ids {
		n.wg.Go(func() { id.Watch(ctx, n.logger) })
	}
	return nil
}

// state gives the API its gateway, or the reason why the node is sealed.
func (n *Node) state() (*api.Gateway, string) {
	switch f := n.sealFinding(); {
	case n.audit.Leaving():
		return nil, "it is being removed from the cluster"
	case f == nil:
		return n.opened.Load().apiGateway, ""
	case f.Kind == health.Starting: // It needs no runbook.
		return nil, f.Cause.Error()
	default:
		return nil, f.Error()
	}
}

// Reload rereads the node's files at once. Certificates, custodians and the addresses of other members take effect
// now. The rest of the configuration takes effect at the next start, and is only checked. Whatever has a fault stays
// as it was, and the error names it.
func (n *Node) Reload() error { return n.files.reload() }

// fail seals the node for good and closes Failed. Only the first cause counts.
func (n *Node) fail(cause error) {
	n.failOnce.Do(func() {
		if errors.Is(cause, errLogReplaced) || errors.Is(cause, errNewKey) {
			n.seal.set("the node has stopped: " + cause.Error())
		} else {
			n.seal.setCause(health.ReplicaFailed.Newf("the node has stopped: %w", cause))
		}
		n.peers.Seal()
		n.logger.Error("the node stops", "err", cause)
		n.setCause(cause)
	})
}

// Ready is closed when the node serves.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Failed is closed when the node cannot go on. The caller must then call Close.
func (n *Node) Failed() <-chan struct{} { return n.failed.Done() }

// Err returns why Failed was closed, and nil before.
func (n *Node) Err() error { return context.Cause(n.failed) }

// Drain lets load balancers take the node out before its port closes: /readyz fails, and the node goes on serving
// for api.drain. Drain returns after that time, or at once if the node is sealed.
func (n *Node) Drain() {
	if n.seal.isSet() {
		return
	}
	n.stopping.Store(true)
	n.api.Drain()
	sleep.For(n.failed, n.cfg.API.Drain)
}

// shutdownTimeout is how long Close waits for requests that are under way.
const shutdownTimeout = 10 * time.Second

// Close ends the node and waits for its goroutines. Further calls do nothing. The store is closed last, so that the
// next start finds it closed cleanly.
func (n *Node) Close() (err error) {
	n.closeOnce.Do(func() {
		n.leave() // This comes first, since the process may be killed before all requests have ended.
		ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		n.api.Shutdown(ctx)
		if n.gossip != nil {
			err = n.gossip.Close()
		}
		n.peers.Seal()
		n.audit.Finish(n.auditCluster())
		if n.pool != nil {
			n.pool.Close()
		}
		if n.cancel != nil {
			n.cancel()
		}
		n.wg.Wait()
		n.audit.Close()
		n.key.keepers.Close()
		o := n.opened.Load()
		if o != nil {
			err = errors.Join(err, o.close(n.logger))
		}
		n.key.wipe()
	})
	return err
}
