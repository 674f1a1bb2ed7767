package reconcile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// Recovery makes a cluster directory from the machines of a running cluster, or completes an old copy. It only reads
// there, and can be repeated.
type Recovery struct {
	Dir string
	// Host is the machine of any node. It only tells where to look: a machine's word counts if it has its member key.
	Host string
	// Key is an operator key, which shows that the cluster is the operator's.
	Key      ed25519.PrivateKey
	Machines Machines
}

// Recovered says what a recovery has left to do.
type Recovered struct {
	// NewAuthority says that the directory has a CA which the machines lack.
	NewAuthority bool
	// Missed names the machines whose files are not in the directory, each with the reason.
	Missed []string
}

// recovery is one run of a Recovery.
type recovery struct {
	Recovery
	Recovered
	chain
	// old is the copy that is in the directory already, or nil.
	old *setup.Directory
	// suspects has the members whose machines have a key that was replaced.
	suspects []setup.Node
	nodes    []*fetchedNode
}

// fetchedNode is a member whose machine has shown the member key.
type fetchedNode struct {
	id     dsv.NodeID
	files  bundle.Folder
	config config.Config
	machine.NodeSettings
}

// Run carries the recovery out. It writes nothing before k machines have agreed on the cluster's settings.
func (o Recovery) Run(ctx context.Context) (Recovered, error) {
	r := &recovery{Recovery: o}
	members, err := r.findCluster(ctx)
	if err != nil {
		return Recovered{}, err
	}
	if err := r.openOldCopy(); err != nil {
		return Recovered{}, err
	}
	nodes := r.fetchNodes(ctx, members)
	defer r.wipe()
	if err := r.checkAddresses(members); err != nil {
		return Recovered{}, err
	}
	t, err := r.topology(nodes)
	if err != nil {
		return Recovered{}, err
	}
	err = r.write(ctx, t)
	return r.Recovered, cmp.Or(ctx.Err(), err)
}

// findCluster returns the members, once k of them have confirmed the CONFIGs of the first machine's node.
func (r *recovery) findCluster(ctx context.Context) ([]config.Member, error) {
	folders, err := r.Machines.Read(ctx, r.Host, machine.Files{Folder: machine.Services[bundle.Node].Folder, Names: []string{bundle.ConfigFile}})
	if err != nil {
		return nil, notReady("%s: %v", r.Host, err)
	}
	cfg := parseConfig(folders[0][bundle.ConfigFile])
	if cfg.Self().API == "" {
		return nil, failure.Conflict(r.Host, "has no node: name the machine of one")
	}
	first := ask(ctx, []config.Member{cfg.Self()})[0]
	if len(first.configs) == 0 {
		return nil, notReady("the node on %s is off or sealed. Have the key custodians unseal it, or name another machine", r.Host)
	}
	r.chain = first.chain
	if !r.newest.HasOperator(r.Key) {
		return nil, dsv.Invalid("--with", "is not a current operator key of the cluster on "+r.Host)
	}

	members := slices.DeleteFunc(r.rowsOf(cfg), func(row config.Member) bool { return !slices.Contains(r.newest.Members, row.ID) })
	if len(members) < len(r.newest.Members) {
		return nil, failure.Conflict(r.Host, "does not have the addresses of all members: name another machine")
	}
	confirming := lists.Count(ask(ctx, members), func(a answer) bool { return a.provesOwnChain() && a.continues(r.chain) && r.continues(a.chain) })
	if confirming < r.newest.Q.K {
		return nil, notReady("only %d of the %d nodes that are needed have the same configuration as the one on %s. "+
			"Start and unseal more, or name another machine", confirming, r.newest.Q.K, r.Host)
	}
	return members, nil
}

// rowsOf returns the addresses of present and former members, as a node with this configuration has them. A row of its
// file overrides the address in a CONFIG.
func (r *recovery) rowsOf(cfg config.Config) []config.Member {
	rows := slices.Clone(cfg.Members)
	var conf meta.Config
	for _, pb := range r.configs {
		conf, _ = meta.Accept(conf, pb) // The chain is verified.
		for _, a := range conf.Addresses {
			if config.IndexOf(rows, a.Member) < 0 {
				rows = append(rows, rowAt(a))
			}
		}
	}
	return rows
}

// checkAddresses refuses the address of a member whose machine has not shown its key, unless k others have it too.
// Otherwise the first machine could have that member's new keys sent anywhere.
func (r *recovery) checkAddresses(members []config.Member) error {
	for _, row := range members {
		isFetched := slices.ContainsFunc(r.nodes, func(n *fetchedNode) bool { return n.id == row.ID })
		agreeing := lists.Count(r.nodes, func(n *fetchedNode) bool { return slices.Contains(r.rowsOf(n.config), row) })
		if !isFetched && agreeing < r.newest.Q.K {
			return r.tooFew("the address that " + r.Host + " has for " + string(row.ID))
		}
	}
	return nil
}

// knownNodes returns all present and former nodes of which a fetched machine knows.
func (r *recovery) knownNodes() (all []setup.Node) {
	for _, n := range r.nodes {
		all = append(all, lists.Map(r.rowsOf(n.config), nodeAt)...)
	}
	return all
}

// openOldCopy refuses a directory that is anything but an earlier state of this cluster's.
func (r *recovery) openOldCopy() (err error) {
	if !setup.Exists(setup.Layout{Dir: r.Dir}.Topology()) {
		return nil
	}
	if r.old, err = setup.View(r.Dir); err != nil {
		return err
	}
	known, _, err := r.old.KnownConfigs()
	if err != nil {
		return err
	}
	isPractice := r.newest.IsPractice() && !setup.ChainContinues(known, r.configs)
	if r.old.Topology.Cluster.ID != r.newest.ClusterID || !setup.ChainContinues(r.configs, known) || r.old.IsRestoring() || isPractice {
		return failure.Conflict(r.Dir, "is of another cluster than the one on "+r.Host+", or has a change that this cluster lacks: name a new directory")
	}
	return nil
}

// fetchNodes reads the members' machines, and returns a row of the topology for each member.
func (r *recovery) fetchNodes(ctx context.Context, members []config.Member) []setup.Node {
	rows := lists.Map(members, nodeAt)
	fetched := make([]*fetchedNode, len(rows))
	errs := make([]error, len(rows))
	lists.Parallel(rows, func(i int, n setup.Node) { fetched[i], errs[i] = r.fetchNode(ctx, n) })
	for i, n := range rows {
		if errs[i] == nil {
			r.nodes = append(r.nodes, fetched[i])
			rows[i].DataDir = fetched[i].DataDir
			if job := fetched[i].Job; job != nil {
				rows[i].Backups = job.Place
			}
			continue
		}
		r.miss(n.Host, errs[i])
		if errors.Is(errs[i], errReplacedKey) {
			r.suspects = append(r.suspects, n)
		}
		if r.old != nil {
			if j := slices.IndexFunc(r.old.Topology.Nodes, func(old setup.Node) bool { return old.ID == n.ID }); j >= 0 {
				rows[i] = r.old.Topology.Nodes[j]
			}
		}
	}
	return rows
}

var (
	errReplacedKey = errors.New("it has a member key that was replaced, and is marked as stolen")
	errMarked      = errors.New("it is marked as stolen")
)

func (r *recovery) fetchNode(ctx context.Context, n setup.Node) (*fetchedNode, error) {
	if setup.Exists(setup.Layout{Dir: r.Dir}.CompromiseMark(n.Host)) {
		return nil, errMarked
	}
	folders, err := r.Machines.Read(ctx, n.Host, machine.Files{Folder: machine.Services[bundle.Node].Folder})
	if err != nil {
		return nil, err
	}
	f := &fetchedNode{id: n.ID, files: folders[0], config: parseConfig(folders[0][bundle.ConfigFile])}
	key := publicKeyOf(f.files[filepath.Base(setup.Layout{}.MemberKey(n.ID))])
	switch {
	case key != nil && bytes.Equal(key, r.newest.KeyOf(n.ID)):
		f.NodeSettings, err = r.Machines.ReadNodeSettings(ctx, n.Host)
		if err != nil || f.Job == nil {
			return f, err
		}
		if err := bundle.CheckPlace(f.Job.Place); err != nil { // In the topology, it would stop the recovery of all.
			return nil, fmt.Errorf("the place of its backup job %w", err)
		}
		return f, nil
	case key != nil && setup.ChainHasKey(r.configs, key):
		return nil, errReplacedKey
	}
	return nil, fmt.Errorf("it lacks the member key of %s", n.ID)
}

// publicKeyOf returns the public half of the key in the text of a key file, or nil.
func publicKeyOf(text []byte) []byte {
	seed, err := base64.StdEncoding.AppendDecode(nil, text)
	defer clear(seed)
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil
	}
	key := ed25519.NewKeyFromSeed(seed)
	defer clear(key)
	return bytes.Clone(key.Public().(ed25519.PublicKey))
}

// topology returns the cluster's topology. Where keys go is decided by k machines, and not by one.
func (r *recovery) topology(nodes []setup.Node) (setup.Topology, error) {
	model, count := mostCommon(r.nodes, func(a, b *fetchedNode) bool {
		x, y := a.config, b.config
		sameLog := slices.Equal(x.Log.Brokers, y.Log.Brokers) && x.Log.TLS == y.Log.TLS && (x.Log.Kafka.CA == "") == (y.Log.Kafka.CA == "")
		return sameLog && reflect.DeepEqual(x.Keepers, y.Keepers) && x.Log.Kafka.TopicPrefix == y.Log.Kafka.TopicPrefix
	})
	if count < r.newest.Q.K {
		return setup.Topology{}, r.tooFew("the keepers and brokers in " + bundle.ConfigFile)
	}
	t := setup.Topology{
		Cluster: config.ClusterConfig{Name: r.newest.Cluster, ID: r.newest.ClusterID},
		Quorum:  r.newest.Q,
		Log:     model.config.Log,
		Nodes:   nodes,
		Keepers: model.config.Keepers,
	}
	t.Log.Partitions = r.newest.Partitions
	t.KeepKafkaFilesIn(setup.Layout{Dir: disk.Abs(r.Dir)})
	jobs := lists.FilterMap(r.nodes, func(n *fetchedNode) (*bundle.BackupJob, bool) { return n.Job, n.Job != nil })
	if job, _ := mostCommon(jobs, func(a, b *bundle.BackupJob) bool { return a.Keep == b.Keep }); job != nil {
		t.KeepBackups = job.Keep
	}
	t.Names = r.sharedNames(nodes)
	r.placeInZones(&t)
	return t, nil
}

// sharedNames returns the names that the certificates of all fetched nodes have, which are those of load balancers.
func (r *recovery) sharedNames(nodes []setup.Node) (shared []string) {
	for i, n := range r.nodes {
		cert := machine.Leaf(n.files)
		if cert == nil {
			return nil
		}
		names := namesBeyond(cert, lists.Map(nodes, func(n setup.Node) string { return n.Host }))
		if i == 0 {
			shared = names
		}
		shared = slices.DeleteFunc(shared, func(name string) bool { return !slices.Contains(names, name) })
	}
	return shared
}

// placeInZones gives each node and keeper the zone that the most machines name for it.
func (r *recovery) placeInZones(t *setup.Topology) {
	ids := append(t.Members(), lists.Map(t.Keepers.Keepers, func(k dsv.KeeperAddress) dsv.NodeID { return k.Keeper })...)
	for _, id := range ids {
		named := lists.FilterMap(r.nodes, func(n *fetchedNode) (string, bool) { return n.config.Zones.Of(id), n.config.Zones.Of(id) != "" })
		zone, count := mostCommon(named, func(a, b string) bool { return a == b })
		if count == 0 { // A topology has zones for all, or for none.
			t.Zones = nil
			return
		}
		t.Zones = t.Zones.With(id, zone)
	}
}

func (r *recovery) miss(host string, reason error) {
	isNamed := func(line string) bool { return strings.HasPrefix(line, strings.ToLower(host)+": ") }
	if !slices.ContainsFunc(r.Missed, isNamed) {
		r.Missed = append(r.Missed, fmt.Sprintf("%s: %v", strings.ToLower(host), reason))
	}
}

func (r *recovery) tooFew(what string) error {
	return notReady("fewer than %d machines agree on %s. Make them agree, or start more of them%s",
		r.newest.Q.K, what, strings.Join(append([]string{""}, r.Missed...), "\n  "))
}

func (r *recovery) wipe() {
	for _, n := range r.nodes {
		wipe(n.files)
	}
}

func wipe(folder bundle.Folder) {
	for _, text := range folder {
		clear(text)
	}
}

func notReady(format string, a ...any) error {
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "nothing was done: "+fmt.Sprintf(format, a...))
}
