package reconcile

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// process is a node, keeper or broker as it is installed on its machine.
type process struct {
	host string
	role bundle.Role
	// folder is the one that the directory has for it.
	folder string
	// isTarget says that the push goes to its machine.
	isTarget bool

	files       bundle.Folder
	authorities machine.Authorities
	cert        *x509.Certificate
	// roster is the text of a node's list of members.
	roster []byte
}

// sendsTo reports whether a machine may get files from the push.
func (c *comparison) sendsTo(m setup.Machine) bool {
	isNamed := func(host string) bool { return strings.EqualFold(host, m.Host) }
	return c.dir.CompromiseMarkOf(m) == "" && (len(c.Push.Hosts) == 0 || slices.ContainsFunc(c.Push.Hosts, isNamed))
}

// readProcesses returns the installed processes of a machine, with some of their files, or else with all.
func readProcesses(ctx context.Context, machines Machines, t *setup.Topology, m setup.Machine, names ...string) ([]*process, error) {
	roles := []bundle.Role{bundle.Node, bundle.Keeper, bundle.Broker}
	wanted := lists.Map(roles, func(role bundle.Role) machine.Files {
		return machine.Files{Folder: machine.Services[role].Folder, Names: names}
	})
	dataDir := ""
	if i := slices.IndexFunc(t.Nodes, func(n setup.Node) bool { return n.ID == m.Node() }); i >= 0 {
		dataDir = t.Nodes[i].DataDir
	}
	folders, err := machines.Read(ctx, m.Host, append(wanted, machine.DataFiles(dataDir, config.RosterFile))...)
	if err != nil {
		return nil, err
	}
	var found []*process
	for i, role := range roles {
		p := &process{host: m.Host, role: role, folder: m.Folders()[role], files: folders[i], cert: machine.Leaf(folders[i])}
		p.authorities = machine.ParseAuthorities(p.files[bundle.CAFile], t.Cluster.Name)
		if role == bundle.Node {
			p.roster = folders[len(roles)][config.RosterFile]
		}
		if p.folder != "" && p.cert != nil {
			found = append(found, p)
		}
	}
	return found, nil
}

// firstOfEachMachine returns one process for each machine, since a machine has one vote.
func firstOfEachMachine(processes []*process) []*process {
	return slices.CompactFunc(slices.Clone(processes), func(a, b *process) bool { return a.host == b.host })
}

// agreedAuthorities returns the CAs that k machines have alike, or none.
func agreedAuthorities(processes []*process, k int) machine.Authorities {
	votes := lists.Map(firstOfEachMachine(processes), func(p *process) machine.Authorities { return p.authorities })
	if agreed, count := mostCommon(votes, machine.Authorities.Equal); count >= k {
		return agreed
	}
	return nil
}

func hostsOf(processes []*process) []string {
	return lists.Map(firstOfEachMachine(processes), func(p *process) string { return p.host })
}

func (c *comparison) hosts() []string {
	return hostsOf(c.processesWhere(func(p *process) bool { return p.isTarget }))
}

func (c *comparison) processesWhere(wanted func(*process) bool) []*process {
	return lists.FilterMap(c.processes, func(p *process) (*process, bool) { return p, wanted(p) })
}

// compareMachines refuses the directory of another cluster, and takes over the CAs and the certificates.
func (c *comparison) compareMachines(ctx context.Context) error {
	c.survey(ctx)
	c.agreed = agreedAuthorities(c.processes, c.k())
	foreign := c.objecting(func(p *process) bool {
		id := machine.ClusterOf(p.files)
		return id != "" && id != c.dir.Topology.Cluster.ID
	})
	if foreign != "" {
		return c.refuse("is the directory of another cluster than the one on " + foreign)
	}
	trusted, earlier := c.authorities(), c.earlierAuthorities()
	hasFault := func(fault error) func(*process) bool {
		return func(p *process) bool { return errors.Is(p.authorities.CheckSuccessor(trusted, earlier), fault) }
	}
	if hosts := c.objecting(hasFault(machine.ErrUnknownAuthority)); hosts != "" {
		return c.refuse("lacks the key of the newest certificate authority on " + hosts)
	}
	if len(c.agreed) > 0 && len(trusted) > 0 && trusted[0].Equal(c.agreed[0]) && c.agreed.CheckSuccessor(trusted, earlier) != nil {
		if err := c.edit(func(d *setup.Directory) error { return d.SetAuthorities(c.agreed.PEM()) }); err != nil {
			return err
		}
		c.Printf("%s has dropped the older certificate authority, as the cluster has", c.dir.Dir)
		trusted = c.agreed
	}
	if hosts := c.objecting(hasFault(machine.ErrDroppedAuthority)); hosts != "" {
		return c.refuse(fmt.Sprintf("would bring back a certificate authority that is gone from %s", hosts))
	}
	return c.adoptNewerCertificates(ctx)
}

// survey reads the public files of all machines. One that does not answer has no say, and the push names it.
func (c *comparison) survey(ctx context.Context) {
	machines := c.dir.Machines()
	found := make([][]*process, len(machines))
	lists.Parallel(machines, func(i int, m setup.Machine) {
		if c.dir.CompromiseMarkOf(m) != "" {
			return
		}
		names := []string{bundle.CAFile, bundle.CertFile, bundle.ConfigFile, bundle.CustodiansFile}
		found[i], _ = readProcesses(ctx, c.Push.Machines, &c.dir.Topology, m, names...)
		for _, p := range found[i] {
			p.isTarget = c.sendsTo(m)
		}
	})
	c.processes = slices.Concat(found...)
}

// objecting names the machines with a process that objects, if they stop the push: they are k, or all that have
// answered, or one of them would get files.
func (c *comparison) objecting(objects func(*process) bool) string {
	objectors := c.processesWhere(objects)
	isTarget := slices.ContainsFunc(objectors, func(p *process) bool { return p.isTarget })
	if hosts := hostsOf(objectors); isTarget || len(hosts) >= min(c.k(), len(hostsOf(c.processes))) {
		return strings.Join(hosts, ", ")
	}
	return ""
}
