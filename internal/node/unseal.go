package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// logWaitTimeout is how long a starting node waits for the log before it serves what it can without it.
	logWaitTimeout = 3 * time.Second
)

// unseal takes a started node through all steps until it serves: it collects the root key, opens the store and the
// replica, and waits for the log.
func (n *Node) unseal(ctx context.Context, opt keeper.ObtainOptions) error {
	root, err := n.collectRootKey(ctx, opt)
	if err != nil {
		return err
	}
	o, generation, err := n.openParts(ctx, root)
	if err != nil {
		return err
	}
	followed := n.followLog(ctx, o, generation)
	if err := n.awaitLog(ctx, o, followed); err != nil {
		return err
	}
	return n.beginServing(ctx, o)
}

// collectRootKey returns the root key once the custodians have their shares of it, and the data directory has its
// keeper.Check, by which the next start recognizes the key.
func (n *Node) collectRootKey(ctx context.Context, opt keeper.ObtainOptions) (*keeper.Root, error) {
	if err := n.dir.retryWhileFull(ctx, func() error { return n.custodians.importShares(&opt) }); err != nil {
		return nil, fmt.Errorf("node.data_dir: %w", err)
	}
	n.seal.set("collecting the root key from the keepers")
	root, fresh, err := n.key.collect(ctx, opt)
	n.custodians.gate.StopAccepting()
	if err != nil {
		return nil, err
	}
	// Keepers that restart get their shares back from now on, since the rest of the start may take long.
	n.wg.Go(func() { n.key.keepers.Run(ctx) })

	// The shares come before saveCheck, because a node that has saved the check of a key never creates another key.
	if err := n.custodians.issueShares(ctx, opt.Known, root); err != nil {
		return nil, err
	}
	if !n.dir.memory {
		n.wg.Go(func() { n.files.run(ctx, root) })
		if err := n.key.saveCheck(ctx, opt.Known, root.Check()); err != nil {
			return nil, err
		}
	}
	n.logger.Info("root key collected", "generation", root.Check().Generation, "fresh", fresh)
	return root, nil
}

// openParts creates the parts that need the root key, and publishes them in n.opened, from where Close closes them.
// After an error it has closed them itself. It also returns the generation of the log that the store follows.
func (n *Node) openParts(ctx context.Context, root *keeper.Root) (_ *openedParts, generation state.Generation, err error) {
	o := &openedParts{shardCipherKey: root.Derive(state.ShardKeyLabel), backupKey: root.Derive(recovery.KeyLabel)}
	defer func() {
		if n.opened.Load() == nil {
			o.close(n.logger)
		}
	}()

	n.seal.set("opening the store")
	if err := n.backend.open(ctx, root, o); err != nil {
		return nil, generation, n.dir.withAdvice(fmt.Errorf("open the store in %s: %w", n.backend, err))
	}
	n.backend.noteServers(o)
	if o.database != nil {
		n.wg.Go(func() { n.watchDatabase(ctx, o) })
	}
	if err := n.dir.restoreBackup(ctx, o.store, o.backupKey); err != nil {
		return nil, generation, n.dir.withAdvice(err)
	}
	if err := n.follower.partitions.loadFromStore(ctx, o.store); err != nil {
		return nil, generation, n.dir.withAdvice(err)
	}
	n.openAudit(ctx, root, o.store)
	if err := n.dir.finishRestore(ctx, n.audit, o.backupKey); err != nil {
		return nil, generation, err
	}
	n.openBackupLedger(ctx)
	// The recovery protocol is answered from here on, since a rebuild of the log needs the stores of waiting nodes.
	source := n.storeSource(o)
	n.source.Store(&source)

	generation, err = n.follower.chooseGeneration(ctx, o.store)
	if err != nil {
		return nil, generation, n.dir.withAdvice(err)
	}
	o.log, err = commitlog.New(n.follower.clientFor(generation))
	if err != nil {
		return nil, generation, err
	}
	if err := n.openReplica(ctx, o); err != nil {
		return nil, generation, n.dir.withAdvice(fmt.Errorf("read the store in %s: %w", n.backend, err))
	}
	o.logins, err = login.New(login.Config{
		Member:     o.rep.Member,
		Health:     o.rep.Health,
		Database:   o.rep.Database,
		Partitions: o.rep.Partitions,
		Identity:   o.rep.Identity,
		Sync:       o.rep.Sync,
		Peers:      n.peers,
		Dial:       n.env.Dial,
		Logger:     n.logger,
	})
	if err != nil {
		return nil, generation, n.dir.withAdvice(fmt.Errorf("read the logins in the store: %w", err))
	}
	o.rep.Health.Register(o.detectDatabaseUnreachable, health.DatabaseUnreachable)
	n.source.Store(n.replicaSource(source, o.rep))
	n.openGateway(o)
	n.peers.SetLocal(&peer.Local{
		Partitions: o.rep.Partitions,
		Identity:   o.rep.Identity,
		Inspector:  o.rep.Inspector,
		Recent:     o.rep.Recent,
		Origins:    o.rep.Origins,
		Holder:     o.holder,
		Logins:     o.logins,
		Repair:     o.repair.RepairForRead,
	})
	n.opened.Store(o)
	return o, generation, nil
}

// openReplica sets o.rep. If the settings in the store are damaged, it loads them from the log and tries once more.
func (n *Node) openReplica(ctx context.Context, o *openedParts) error {
	cfg := replica.Config{
		Node:           n.cfg.Node.ID,
		ClusterID:      n.cfg.Cluster.ID,
		Quorum:         n.cfg.Quorum,
		Partitions:     n.follower.partitions.get(),
		Store:          o.store,
		Log:            o.log,
		ShardCipherKey: o.shardCipherKey,
		MemberKey:      n.creds.memberKey,
		Clean:          o.store.Intact(),
		OnChecked:      o.store.MarkChecked,
		LocationID:     o.store.LocationID(),
		Incarnation:    n.incarnation,
		StagedBytes:    int64(n.cfg.Limits.StagedBytes),
		LogRetention:   n.cfg.Log.Keep,
		ReloadMin:      n.cfg.Cache.ReloadMin,
		ReloadMax:      n.cfg.Cache.ReloadMax,
		Logger:         n.logger,
		Space:          n.dir.space,
		DiskStalled:    o.store.Stalled,
		FilledPeers:    n.filledMembers,
		OnConfig:       n.members.setConfig,
	}
	if local, ok := o.store.(*badger.Store); ok {
		cfg.ReserveSpace = local.Reserve
	}
	read := func() (err error) {
		o.rep, err = replica.New(cfg)
		return err
	}
	err := n.dir.retryWhileFull(ctx, read)
	if !errors.Is(err, replica.ErrSettingsDamaged) {
		return err
	}
	if _, err := n.follower.chooseGeneration(ctx, o.store); err != nil {
		return err
	}
	return n.dir.retryWhileFull(ctx, read)
}

// openGateway creates the gateway on top of o's replica, and what the gateway calls: the holder, the transaction
// runner, the repairer and the status reporter.
func (n *Node) openGateway(o *openedParts) {
	o.holder = holder.New(holder.Config{
		Member:     o.rep.Member,
		Log:        o.rep.Log,
		Health:     o.rep.Health,
		Database:   o.rep.Database,
		Partitions: o.rep.Partitions,
		Identity:   o.rep.Identity,
		Shards:     o.rep.Shards,
		Stager:     o.rep.Stager,
		Repairs:    o.rep.Repairs,
		Logins:     o.logins,
		Audit:      n.audit,
	})
	o.runner = txn.New(txn.Config{
		Member:     o.rep.Member,
		Log:        o.rep.Log,
		Health:     o.rep.Health,
		Lifecycle:  o.rep.Lifecycle,
		Database:   o.rep.Database,
		Partitions: o.rep.Partitions,
		Appender:   o.rep.Appender,
		Notifier:   o.rep.Notifier,
		Shards:     o.rep.Shards,
		Clock:      o.rep.Clock,
		Peers:      n.peers,
	})
	o.repair = repair.New(repair.Config{
		Member:        o.rep.Member,
		Health:        o.rep.Health,
		Database:      o.rep.Database,
		Partitions:    o.rep.Partitions,
		Shards:        o.rep.Shards,
		Repairs:       o.rep.Repairs,
		Inspector:     o.rep.Inspector,
		Peers:         n.peers,
		TriggerBuffer: n.cfg.Repair.TriggerBuffer,
		Logger:        n.logger,
	})
	o.status = status.New(status.Config{
		Member:     o.rep.Member,
		Log:        o.rep.Log,
		Health:     o.rep.Health,
		Database:   o.rep.Database,
		Partitions: o.rep.Partitions,
		Identity:   o.rep.Identity,
		Sync:       o.rep.Sync,
		Clock:      o.rep.Clock,
		Inspector:  o.rep.Inspector,
		Peers:      n.peers,
		NodeView:   nodeView{n},
		DiskSlow:   o.diskSlow,
		Timeout:    n.cfg.API.RequestTimeout,
	})
	o.gateway = gateway.New(gateway.Config{
		Member:         o.rep.Member,
		Log:            o.rep.Log,
		Health:         o.rep.Health,
		Database:       o.rep.Database,
		Partitions:     o.rep.Partitions,
		Appender:       o.rep.Appender,
		Notifier:       o.rep.Notifier,
		Shards:         o.rep.Shards,
		Identity:       o.rep.Identity,
		Sync:           o.rep.Sync,
		Freshness:      o.rep.Freshness,
		Clock:          o.rep.Clock,
		Settings:       o.rep.Settings,
		Peers:          n.peers,
		Holder:         o.holder,
		Runner:         o.runner,
		Repair:         o.repair,
		Logins:         o.logins,
		Status:         o.status,
		Reshare:        n.key.reshare,
		AuditRetention: n.cfg.Audit.Keep,
		Rotate:         n.rotate,
		Timeout:        n.cfg.API.RequestTimeout,
		Logger:         n.logger,
	})
	o.apiGateway = api.GatewayOf(o.gateway)
}

// followLog starts the goroutines that feed the replica and watch the log. It returns a channel that is closed when
// the replica has joined the cluster.
func (n *Node) followLog(ctx context.Context, o *openedParts, generation state.Generation) <-chan struct{} {
	n.wg.Go(func() {
		select {
		case <-ctx.Done():
		case <-o.rep.Lifecycle.Failed():
			n.fail(n.dir.withAdvice(o.rep.Lifecycle.Err()))
		}
	})
	n.wg.Go(func() { n.follower.watchGenerations(ctx, o, generation, n) })
	n.wg.Go(func() { n.follower.watchTopics(ctx, o.log) })

	n.seal.set("reading the log and joining the cluster")
	followed := make(chan struct{})
	n.wg.Go(func() {
		err := n.follower.follow(ctx, o.log, o.rep, n.peers)
		switch {
		case err == nil:
			close(followed)
		case ctx.Err() == nil:
			n.fail(err)
		}
	})
	return followed
}

// awaitLog waits until followed is closed, or until it is clear that the replica cannot follow the log for now and may
// serve without it: the log does not respond, accepts no records or is partly closed, or the disk is too full to apply
// it. Reads are then served from what was applied before, as docs/design/protocol.md allows.
func (n *Node) awaitLog(ctx context.Context, o *openedParts, followed <-chan struct{}) error {
	var last lastError
	for wait := logWaitTimeout; ; wait = time.Second {
		select {
		case <-followed:
			return nil
		case <-n.Failed():
			return n.Err()
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
		logDown := o.log.Down() || o.rep.Health.Has(health.LogClosed)
		progressing := !o.rep.Health.Has(health.StopsApplying) && (!logDown || o.rep.Partitions.ReadingBacklog())
		if progressing || o.store.Stalled() || o.databaseUnreachable() { // A stalled disk may recover in a moment.
			continue
		}

		err := o.rep.Health.Check(health.PreventsServing)
		if err != nil && logDown {
			err = fmt.Errorf("the log does not answer or takes no records, and this node needs it: %w", err)
		}
		if err == nil {
			n.monitor.poll(ctx, o.rep)
			err = o.rep.Health.CanAuthenticate()
		}
		if err == nil {
			n.logger.Warn("this node serves without the log for now: reads of what it knows, and no writes")
			return nil
		}
		n.seal.updateCause(err)
		if last.set(err) {
			n.logger.Warn("this node cannot serve yet", "err", err)
		}
	}
}

// beginServing starts serving the other members, compares the replica with theirs, and unseals the node.
func (n *Node) beginServing(ctx context.Context, o *openedParts) error {
	n.wg.Go(func() { n.monitor.run(ctx, o.rep) })
	n.peers.Unseal()
	n.monitor.awaitConnections(ctx)
	n.monitor.poll(ctx, o.rep) // The node trusts what it has read only after this comparison.
	o.logins.AwaitNotes(ctx)
	if err := n.Err(); err != nil {
		return err // The node has failed meanwhile, and stays sealed.
	}

	o.repair.Start()
	n.wg.Go(func() { n.audit.Witness(ctx, n.auditCluster()) })
	n.wg.Go(func() { n.audit.Replicate(ctx, n.auditCluster()) })
	n.startAuditChecks(ctx)
	n.wg.Go(func() {
		if err := errors.Join(n.backend.dropOldStores(ctx, o), n.key.dropRetired(ctx, o)); err != nil {
			n.alarms.Raise(health.RetiredStoreRemains.Newf("an earlier store of this node is still there (%w). Delete it and any note of it, "+
				"and restart this node to clear this alarm", err))
		}
	})
	n.seal.clear()
	n.gossip.Broadcast() // Otherwise the others would keep showing this node as sealed if it died before its next broadcast.
	n.logger.Info("open", "store", o.rep.Identity.ID().String())
	close(n.ready)
	return nil
}
