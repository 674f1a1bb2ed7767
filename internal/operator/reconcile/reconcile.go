// Package reconcile compares a cluster directory with its cluster, before a command changes either. Start with Run.
// Recover makes a directory from the cluster alone.
//
// The cluster is the authority on its members and certificates, and the directory is a copy. The nodes tell their
// signed CONFIGs on a connection that rests on their member keys, and the machines show their files through SSH. So
// neither needs a valid certificate. Any machine may lie, and so nothing is taken over without a signature or the word of
// k machines.
package reconcile

import (
	"context"
	"io"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

const runbook = "docs/runbooks/directory-lost.md"

// Machines reads the files of the machines. machine.SSH implements it.
type Machines interface {
	Read(ctx context.Context, host string, wanted ...machine.Files) ([]bundle.Folder, error)
	ReadNodeSettings(ctx context.Context, host string) (machine.NodeSettings, error)
}

// Options says what a command is about to do.
type Options struct {
	// Push is nil for a command that sends no files.
	Push *Push
	// DropsAuthority says that the command removes the older CA from the directory.
	DropsAuthority bool
	// IsOpen says that the command has locked the directory. Otherwise Run locks it while it writes.
	IsOpen bool
	// Printf reports what the directory has taken over.
	Printf func(format string, a ...any)
}

// Push describes the files that a command sends.
type Push struct {
	Machines Machines
	// Hosts is empty for all machines.
	Hosts []string
	// Bundles says that the machines get all their files, and not only the certificates.
	Bundles bool
	// Renews says that the command first renews all certificates.
	Renews bool
	// ClientCA is the ca.crt with which this workstation acts as a client, if it has one.
	ClientCA []byte
	// ConfirmSwitch is asked before nodes get certificates from another CA, since only the operator knows whether all
	// clients have that. Without it, such a push is refused.
	ConfirmSwitch func() error
}

// comparison is one call of Run.
type comparison struct {
	Options
	dir *setup.Directory

	nodes     []answer
	processes []*process
	// agreed has the CAs on which k machines agree, or none.
	agreed machine.Authorities
}

// Run brings a directory up to date, or refuses it. It returns the hosts of a push that have answered and are installed.
func Run(ctx context.Context, d *setup.Directory, o Options) (answered []string, _ error) {
	c := &comparison{Options: o, dir: d}
	stage, err := d.OwnKafka(io.Discard).Stage()
	if err != nil {
		return nil, err
	}
	if stage == setup.InService { // Before that, no node can have anything that the directory lacks.
		if err := c.compareNodes(ctx); err != nil {
			return nil, err
		}
	}
	if o.Push == nil {
		return nil, ctx.Err()
	}
	if err := c.compareMachines(ctx); err != nil {
		return nil, err
	}
	if stage == setup.InService {
		if err := c.checkPush(ctx); err != nil {
			return nil, err
		}
	}
	return c.hosts(), ctx.Err()
}

// checkPush refuses what a cluster in service would not survive, or must not get.
func (c *comparison) checkPush(ctx context.Context) error {
	for _, check := range []func() error{c.checkRemoved, c.checkKeepers, c.checkCustodians, c.checkMemberKeys} {
		if err := check(); err != nil {
			return err
		}
	}
	return c.checkLockOut(ctx)
}

// edit changes the directory under its lock, without an account of each file.
func (c *comparison) edit(change func(*setup.Directory) error) error {
	d, err := setup.View(c.dir.Dir)
	if !c.IsOpen {
		if d, err = setup.Open(c.dir.Dir, io.Discard); err == nil {
			defer d.Close()
		}
	}
	if err != nil {
		return err
	}
	if err := change(d); err != nil {
		return err
	}
	c.dir.Topology = d.Topology
	return d.RefreshBundles()
}

func (c *comparison) k() int { return c.dir.Topology.Quorum.K }

// authorities returns the CAs that the directory trusts now.
func (c *comparison) authorities() machine.Authorities { return authoritiesOf(c.dir) }

func authoritiesOf(d *setup.Directory) machine.Authorities {
	text, _ := textfile.Read(d.Layout().CACert()) // If the folder is kept elsewhere, the operator's copy stands in.
	if text == nil {
		text, _ = textfile.Read(setup.Identity(d.Layout().Operator()).CA)
	}
	return machine.ParseAuthorities(text, d.Topology.Cluster.Name)
}

// earlierAuthorities returns the CAs that the directory has trusted before.
func (c *comparison) earlierAuthorities() machine.Authorities {
	return machine.ParseAuthorities(c.dir.EarlierAuthorities(), c.dir.Topology.Cluster.Name)
}

// refuse returns the error for a directory that cannot be used as it is. what follows the directory's name.
func (c *comparison) refuse(what string) error {
	return failure.Conflict(c.dir.Dir, what+", so nothing was done. Use the newest copy of the cluster's directory, "+
		"or fetch one with dsvctl init --from HOST: see "+runbook)
}

// mostCommon returns the value that the most of all are equal to, and how many those are.
func mostCommon[T any](all []T, equal func(a, b T) bool) (best T, count int) {
	for _, candidate := range all {
		n := 0
		for _, other := range all {
			if equal(candidate, other) {
				n++
			}
		}
		if n > count {
			best, count = candidate, n
		}
	}
	return best, count
}
