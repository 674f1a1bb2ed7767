package doctor

import (
	"context"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// node is a node on this machine.
type node struct {
	cfg config.Config
	id  *identity.Identity // nil with SPIFFE, whose agent answers only the node itself
	// fresh says that the node has never started, so that the others may not have either.
	fresh bool
}

// nodeProbes takes the results of config.Load.
func nodeProbes(cfg config.Config, err error) []probe {
	n := &node{cfg: cfg}
	if err == nil && cfg.Identity != identity.WorkloadAPI {
		n.id, err = identity.Load(cfg.Identity)
	}
	if err != nil {
		return []probe{known(Files.fail("%v", err).advise("Fix that first, because the node's other checks need these files."))}
	}
	_, err = os.Stat(n.dataFile(config.RootCheckFile))
	n.fresh = err != nil
	return []probe{n.checkFiles, n.checkName, n.checkPorts, n.checkNetwork, n.checkDisk, n.checkKafka, n.checkClocks, n.checkDomains}
}

func (n *node) dataFile(name string) string { return filepath.Join(n.cfg.Node.DataDir, name) }

func (n *node) checkFiles(context.Context) []Result {
	results := []Result{checkExpiry(n.cfg.APIIdentity.Cert)}
	if n.id != nil && n.cfg.Identity != n.cfg.APIIdentity {
		results = append(results, checkExpiry(n.cfg.Identity.Cert))
	}
	for _, warning := range n.cfg.Warnings {
		results = append(results, Files.warn("%s", warning))
	}
	return results
}

// others returns the other members. The configuration file lacks the changes of `dsvctl member`.
func (n *node) others() []config.Member {
	members := n.cfg.Members
	if roster, err := custodian.ReadRoster(n.dataFile(config.RosterFile)); err == nil {
		members = lists.Map(roster.Members, func(m custodian.Member) config.Member {
			if i := config.IndexOf(n.cfg.Members, m.ID); i >= 0 {
				return n.cfg.Members[i]
			}
			return config.Member(m)
		})
	}
	return lists.FilterMap(members, func(m config.Member) (config.Member, bool) { return m, m.ID != n.cfg.Node.ID })
}

// keepers returns those that the next start will ask.
func (n *node) keepers() dsv.KeeperSet {
	var reshared dsv.KeeperSet
	if new(yamlfile.Decoder).Read(n.dataFile(config.KeepersFile), &reshared) != nil {
		return n.cfg.Keepers
	}
	return reshared
}

func (n *node) checkNetwork(ctx context.Context) []Result {
	var targets []target
	for _, m := range n.others() {
		name := "node " + string(m.ID)
		targets = append(targets,
			target{name: name, address: m.Peer, verify: verifier(n.id, identity.RoleNode, m.ID), mayBeOff: n.fresh},
			target{name: name, address: m.Gossip, mayBeOff: n.fresh})
	}
	for _, k := range n.keepers().Keepers {
		verify := verifier(n.id, identity.RoleKeeper, k.Keeper)
		targets = append(targets, target{name: "keeper " + string(k.Keeper), address: k.Addr, verify: verify, mayBeOff: n.fresh})
	}
	for _, address := range n.cfg.Store.Addresses {
		targets = append(targets, target{name: "the database", address: address})
	}
	return checkTargets(ctx, targets)
}

func (n *node) checkPorts(ctx context.Context) []Result {
	listeners := []listener{
		{"tcp", n.cfg.Peer.Listen},
		{"tcp", n.cfg.API.Listen},
		{"tcp", n.cfg.Gossip.Listen},
		{"udp", n.cfg.Gossip.Listen},
	}
	return checkListeners(ctx, "node "+string(n.cfg.Node.ID), verifier(n.id, identity.RoleNode, n.cfg.Node.ID), listeners)
}

func (n *node) checkKafka(ctx context.Context) []Result {
	needsSPIFFE := n.id == nil && n.cfg.Log.TLS && n.cfg.Log.Kafka.CA == ""
	if needsSPIFFE {
		return []Result{Kafka.warn("not checked: only the node gets its SPIFFE identity").advise("See dsvctl status.")}
	}
	return checkKafka(ctx, n.cfg, n.id)
}
