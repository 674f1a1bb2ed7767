// Package dev runs a whole cluster in one process, for `dsvnode dev` and for tests. Begin reading at [Start]. The five
// nodes, three keepers and the broker are the same code that runs as processes of their own in production, with TLS on
// loopback and stores on disk.
//
// One thing is less secure: the keepers' shares lie on disk, in the folder
// insecure-dev-keepers, so that the cluster can be started again. With Options.Memory no
// file is written at all.
package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper/daemon"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// Options of a cluster in one process.
type Options struct {
	Dir       string   // of the cluster; made by the first start
	Memory    bool     // keep everything in memory and write no file; Dir is not used
	FirstPort int      // of a block of ports on loopback; 0 takes free ones
	Protect   []string // prefixes to protect for good, with / for all
	Logger    *slog.Logger
}

// Nodes and Keepers are how many of each a cluster of this package has.
const (
	Nodes   = 5
	Keepers = 3
)

// Cluster is a running cluster.
type Cluster struct {
	opt    Options
	layout setup.Layout
	topo   setup.Topology
	broker *commitlog.Broker
	mem    *memory // nil with a directory

	protection    protect.Status
	endToEndToken dsv.Secret

	nodes       map[dsv.NodeID]*node.Node
	keepers     errgroup.Group
	stopKeepers context.CancelFunc
}

// RunningError says that another process runs the cluster of the directory.
type RunningError struct {
	Exports []string // of that cluster
	Context contexts.Context
}

func (e *RunningError) Error() string { return "dev: another process runs this cluster" }

// Start starts a cluster, and makes it first if Dir has none. It returns when every node
// serves. A cluster that another process runs is a RunningError.
func Start(ctx context.Context, opt Options) (*Cluster, error) {
	opt.Logger = cmp.Or(opt.Logger, slog.New(slog.DiscardHandler))
	if opt.Dir != "" {
		opt.Dir = disk.Abs(opt.Dir) // the exports are for another shell
	}
	keepersCtx, stop := context.WithCancel(context.Background())
	c := &Cluster{opt: opt, nodes: map[dsv.NodeID]*node.Node{}, stopKeepers: stop}
	err := c.start(ctx, keepersCtx)
	if err == nil {
		return c, nil
	}
	if err = errors.Join(err, c.Close()); errors.Is(err, disk.ErrInUse) {
		return nil, &RunningError{Exports: c.Exports(), Context: c.Context()}
	}
	return nil, err
}

// start gives up when ctx ends. The keepers run until keepersCtx ends.
func (c *Cluster) start(ctx, keepersCtx context.Context) error {
	protected, err := setup.ParseProtected(c.opt.Protect)
	if err != nil {
		return err
	}
	prepare := c.prepareDir
	if c.opt.Memory {
		prepare = c.prepareMemory
	}
	if err := prepare(ctx); err != nil {
		return err
	}
	if !c.opt.Memory {
		if err := c.raiseLevel(ctx); err != nil { // The nodes must run all the same, as for dsvctl log rebuild.
			c.opt.Logger.Warn("the format level could not be checked or raised", "err", err)
		}
	}
	for _, k := range c.topo.Keepers.Keepers {
		if err := c.startKeeper(keepersCtx, k); err != nil {
			return err
		}
	}
	for _, n := range c.topo.Nodes {
		if err := c.startNode(ctx, n); err != nil {
			return err
		}
	}
	for _, m := range c.topo.Nodes {
		n := c.nodes[m.ID]
		select {
		case <-n.Ready():
		case <-n.Failed():
			return n.Err()
		case <-ctx.Done():
			return fmt.Errorf("node %s: %w", m.ID, ctx.Err())
		}
	}
	if err := c.makeVaultToken(ctx); err != nil { // The nodes must run all the same, as for dsvctl log rebuild.
		c.opt.Logger.Warn("Vault's clients get no token of their own, and share the everyday one", "err", err)
	}
	if len(protected) > 0 {
		return c.protect(ctx, protected)
	}
	return nil
}

// prepareDir makes what is missing in the directory, starts the broker and prepares the
// log.
func (c *Cluster) prepareDir(ctx context.Context) error {
	c.layout = setup.Layout{Dir: c.opt.Dir}
	err := config.RefuseOldDirectory(c.opt.Dir)
	if err != nil {
		return err
	}
	c.topo, err = setup.LoadTopology(c.layout.Topology())
	if errors.Is(err, os.ErrNotExist) {
		c.topo, err = newTopology(c.opt.FirstPort)
	}
	if err != nil {
		return err
	}
	if err := setup.Run(ctx, setup.Options{Dir: c.opt.Dir, Topology: c.topo, Offline: true, Logger: c.opt.Logger}, io.Discard); err != nil {
		return err
	}
	if err := c.startBroker(); err != nil {
		return err
	}
	if err := setup.Run(ctx, setup.Options{Dir: c.opt.Dir, Topology: c.topo, Logger: c.opt.Logger}, io.Discard); dsv.CodeOf(err) != dsv.CodeLogDiverged {
		return err
	}
	return nil // the nodes report that the log is gone, and must run for dsvctl log rebuild
}

// identity returns the identity of a keeper or the broker. It is loaded from dir, or newly issued for a cluster in
// memory.
func (c *Cluster) identity(dir string, role identity.Role, name string, hosts ...string) (*identity.Identity, error) {
	if c.mem != nil {
		return c.mem.issue(role, name, hosts...)
	}
	return identity.Load(setup.Identity(dir))
}

// pathInDir returns a path in the cluster's directory, or "" for a cluster in memory.
func (c *Cluster) pathInDir(path ...string) string {
	if c.mem != nil {
		return ""
	}
	return filepath.Join(c.opt.Dir, filepath.Join(path...))
}

func (c *Cluster) startBroker() error {
	id, err := c.identity(c.layout.Broker(), identity.RoleBroker, "broker", loopback)
	if err != nil {
		return err
	}
	at := c.topo.Log.Brokers[0]
	c.broker, err = node.StartBroker(id, commitlog.BrokerConfig{Listen: onLoopback(at), Advertise: at,
		DataDir: c.pathInDir("broker-data"), Memory: c.opt.Memory, Logger: c.opt.Logger})
	return err
}

func (c *Cluster) startKeeper(keepersCtx context.Context, at dsv.KeeperAddress) error {
	name := string(at.Keeper)
	id, err := c.identity(c.layout.Keeper(at.Keeper), identity.RoleKeeper, name)
	if err != nil {
		return err
	}
	k, err := daemon.Listen(id, onLoopback(at.Addr), c.pathInDir("insecure-dev-keepers", name), c.opt.Logger.With("keeper", name))
	if err == nil {
		c.keepers.Go(func() error { return k.Run(keepersCtx) })
	}
	return err
}

// startNode starts one node and does not wait for it.
func (c *Cluster) startNode(ctx context.Context, m setup.Node) error {
	cfg, w, err := c.configure(m)
	if err != nil {
		return err
	}
	self := cfg.Self()
	cfg.API.Listen, cfg.Peer.Listen, cfg.Gossip.Listen = onLoopback(self.API), onLoopback(self.Peer), onLoopback(self.Gossip)
	w.Logger, w.NewLog = c.opt.Logger, true // nothing here starts a node again, so each start must look for a new log
	n, err := node.New(cfg, w)
	if err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	c.nodes[m.ID] = n
	return nil
}

// configure returns the arguments of node.New for one node.
func (c *Cluster) configure(n setup.Node) (cfg config.Config, w node.Environment, err error) {
	m := c.mem
	if m == nil {
		cfg, err = config.Load(c.layout.NodeConfig(n.ID), nil)
		return cfg, w, err
	}
	w = node.Environment{LogKey: clone(m.logKey), GossipKey: clone(m.gossipKey), MemberKey: clone(m.keys.Members[n.ID]), Memory: true}
	w.Identity, err = m.issue(identity.RoleNode, string(n.ID), append([]string{n.Host}, n.Names...)...)
	return c.topo.NodeConfig(n), w, err
}

// Close stops everything, nodes first.
func (c *Cluster) Close() error {
	var nodes errgroup.Group
	for _, n := range c.nodes {
		nodes.Go(n.Close)
	}
	errs := []error{nodes.Wait()}
	c.stopKeepers()
	errs = append(errs, c.keepers.Wait())
	if c.broker != nil {
		errs = append(errs, c.broker.Close())
	}
	if c.mem != nil {
		c.mem.wipe()
	}
	c.endToEndToken.Wipe()
	return errors.Join(errs...)
}

// Endpoints returns the URLs of the nodes.
func (c *Cluster) Endpoints() []string {
	return lists.Map(c.topo.Nodes, func(n setup.Node) string { return "https://" + net.JoinHostPort(n.Host, strconv.Itoa(n.Ports.API)) })
}

// Context returns the context with which dsvctl finds a cluster that has a directory.
func (c *Cluster) Context() contexts.Context {
	return contexts.Context{
		Addr: c.Endpoints(), CA: c.layout.CACert(), TokenFile: c.layout.Token(), AdminTokenFile: c.layout.AdminToken(),
		Namespace: "dev", DevDir: c.opt.Dir,
	}
}

// Exports returns lines for a shell, after which dsvctl and the clients of Vault find the cluster,
// also if the shell has the exports of another one. For a cluster in memory they contain the
// token itself.
func (c *Cluster) Exports() []string {
	var caFile, caPEM, tokenFile, token, adminFile, admin string
	if c.mem != nil {
		caPEM, token = setup.ShellWord(string(c.mem.ca.PEM())), string(c.mem.token.Reveal())
		admin = string(c.mem.admin.Reveal())
	} else {
		caFile, tokenFile, adminFile = setup.ShellWord(c.layout.CACert()), setup.ShellWord(c.layout.Token()), setup.ShellWord(c.layout.AdminToken())
	}
	exports := []string{
		"export DSV_ADDR=" + strings.Join(c.Endpoints(), ","),
		"export DSV_CA=" + caFile,
		"export DSV_CA_PEM=" + caPEM,
		"export DSV_TOKEN_FILE=" + tokenFile,
		"export DSV_TOKEN=" + token,
		"export DSV_ADMIN_TOKEN_FILE=" + adminFile,
		"export DSV_ADMIN_TOKEN=" + admin,
		"export DSV_NAMESPACE=dev",
	}
	// Clients of Vault take one address, and no file with a token.
	if c.mem != nil {
		token = cmp.Or(string(c.mem.vaultToken.Reveal()), token)
	} else if c.hasVaultTokenFile() {
		tokenFile = setup.ShellWord(c.vaultTokenFile())
	}
	for _, product := range []string{"VAULT", "BAO"} {
		exports = append(exports,
			"export "+product+"_ADDR="+c.Endpoints()[0],
			"export "+product+"_CACERT="+caFile,
			"export "+product+`_CACERT_BYTES="$DSV_CA_PEM"`,
			"export "+product+"_TOKEN="+cmp.Or(token, `"$(cat `+tokenFile+`)"`),
		)
	}
	return exports
}
