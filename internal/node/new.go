package node

import (
	"context"
	"crypto/tls"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
)

// New checks the configuration, reads the certificates and keys, and returns a sealed node that does not run yet.
// The error lists every fault.
func New(cfg config.Config, env Environment) (*Node, error) {
	if err := cfg.Check(); err != nil { // Check also fills in the defaults.
		return nil, err
	}
	env = env.withDefaults(cfg)
	creds, kafka, err := loadCredentials(cfg, env)
	if err != nil {
		return nil, err
	}

	n := &Node{
		cfg:         cfg,
		env:         env,
		logger:      env.Logger.With("node", cfg.Node.ID),
		incarnation: dsv.NewIncarnation(),
		creds:       creds,
		ready:       make(chan struct{}),
	}
	n.failed, n.setCause = context.WithCancelCause(context.Background())
	for _, warning := range cfg.Warnings {
		n.logger.Warn(warning)
	}
	n.seal.set("the node is starting")
	n.dir = &dataDir{
		path:    cfg.Node.DataDir,
		memory:  env.Memory,
		store:   cfg.Store,
		floor:   int64(cfg.Limits.FreeFloorBytes),
		ballast: int64(cfg.Limits.BallastBytes),
		seal:    &n.seal,
		logger:  n.logger,
	}
	n.backend, err = n.newBackend()
	if err != nil {
		return nil, err
	}
	n.key, err = newRootKey(n.dir, cfg.Keepers, n.keeperClient())
	if err != nil {
		return nil, err
	}
	n.custodians = newCustodians(cfg, n.dir, n.key.keepers, n.logger)
	n.custodians.gate.OnShare = n.auditUnseal
	n.custodians.gate.Roster = n.roster
	n.audit = n.newAudit()
	n.peers = peer.NewPeers(peer.Config{Self: cfg.Node.ID, Describe: n.describe, Audit: n.audit, Tracer: env.Tracer})
	n.members = &membership{self: cfg.Node.ID, initial: cfg.Members, changed: n.useMembers}
	n.monitor = &peerMonitor{members: n.members, peers: n.peers, alarms: &n.alarms}
	n.follower = &logFollower{
		client:     n.logClient(kafka),
		readClient: n.readLogClient,
		partitions: newPartitionCount(cfg),
		expectNew:  env.NewLog,
		dir:        n.dir,
		members:    n.members,
		seal:       &n.seal,
		alarms:     &n.alarms,
		logger:     n.logger,
	}
	n.files = &fileWatcher{
		startConfig:  cfg,
		partitions:   n.follower.partitions,
		readConfig:   env.Config,
		creds:        creds,
		dir:          n.dir,
		key:          n.key,
		custodians:   n.custodians,
		members:      n.members,
		seal:         &n.seal,
		alarms:       &n.alarms,
		logger:       n.logger,
		participates: n.participates,
		wake:         make(chan struct{}, 1),
	}
	n.api = n.newAPI()
	return n, nil
}

// newAPI returns the server of the API port, which also speaks the unseal and recovery protocols.
func (n *Node) newAPI() *api.Server {
	return api.New(api.Config{
		State:          n.state,
		Checks:         n.checks,
		Findings:       n.assessment,
		Metrics:        n.metrics,
		Log:            n.logger,
		Audit:          n.audit,
		Tracer:         n.env.Tracer,
		MaxValue:       int(n.cfg.API.MaxValueBytes),
		MaxInFlight:    n.cfg.API.MaxInFlight,
		RequestTimeout: n.cfg.API.RequestTimeout,
		Proxies: api.Proxies{
			Protocol:     n.cfg.API.ProxyProtocolFrom.Prefixes(),
			ForwardedFor: n.cfg.API.ForwardedForFrom.Prefixes(),
		},
		Protocols: n.protocols(),
		EndToEnd:  n.endToEndProtocol(),
		OtherProtocols: map[string]func(*tls.Conn, func()){
			custodian.Protocol: func(c *tls.Conn, authenticated func()) {
				authenticated() // The gate has a limit of its own for unauthenticated clients.
				n.custodians.gate.Serve(c)
			},
			recovery.Protocol: func(c *tls.Conn, authenticated func()) {
				recovery.Serve(c, authenticated, n.source.Load(), n.logger)
			},
		},
	})
}

// keeperClient returns how the node reaches a keeper.
func (n *Node) keeperClient() keeper.ClientConfig {
	client := keeper.ClientConfig{
		Cluster:      n.cfg.Cluster.ID,
		Node:         n.cfg.Node.ID,
		Insecure:     n.env.Insecure,
		Logger:       n.logger,
		PollInterval: n.env.KeeperPollInterval,
		Dial:         n.env.Dial,
		Bootstrap:    n.env.Bootstrap,
	}
	if n.creds.id != nil {
		client.TLS = n.creds.keeperTLS
	}
	return client
}

// logClient adds this node's dialer, log key, incarnation and logger to the configuration of a Kafka client.
func (n *Node) logClient(kafka commitlog.Config) commitlog.Config {
	kafka.Dial = n.env.Dial
	kafka.Key = n.creds.logKey
	kafka.Incarnation = n.incarnation
	kafka.Logger = n.logger
	return kafka
}

// readLogClient implements logFollower.readClient.
func (n *Node) readLogClient() (commitlog.Config, error) {
	file, err := n.env.Config()
	if err != nil {
		return commitlog.Config{}, err
	}
	kafka, _, err := file.LogClient(n.creds.id)
	if err != nil {
		return commitlog.Config{}, err
	}
	kafka.Partitions = n.follower.partitions.forConfig(file)
	return n.logClient(kafka), nil
}

// participates implements fileWatcher.participates. A replica that is unreadable only because of a damaged partition
// still counts.
func (n *Node) participates() bool {
	if n.seal.isSet() {
		return false
	}
	rep := n.Replica()
	return !rep.Health.Has(health.PreventsServing) || rep.Health.Has(health.LogDamaged)
}
