// Package protect makes prefixes readable only by end-to-end clients, for `dsvctl protect`, and keeps them so in a
// restore.
package protect

import (
	"context"
	"crypto/ed25519"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// Status is what an operator hands out to end-to-end clients.
type Status struct {
	Prefixes    dsv.Protected `json:"protected"`
	Fingerprint string        `json:"fingerprint"` // of the newest CONFIG
}

// Add has the holders serve only end-to-end callers under some prefixes, for good. It changes nothing unless confirm
// accepts those of them that are new. After an error it can be run again.
func Add(
	ctx context.Context, d *setup.Directory, key ed25519.PrivateKey, prefixes dsv.Protected, confirm func(added dsv.Protected) error,
) (Status, error) {
	l, err := configlog.Open(ctx, d, "dsvctl protect "+strings.Join(setup.FormatProtected(prefixes), " "), key)
	if err != nil {
		return Status{}, err
	}
	defer l.Close()
	if err := activatePrefixes(ctx, l, key, prefixes, confirm); err != nil {
		return Status{}, err
	}
	if err := awaitProtection(ctx, d, key, l.Found.Config); err != nil {
		return Status{}, err
	}
	return protectionOf(l.Found.Configs, l.Found.Config), nil
}

// activatePrefixes activates a CONFIG that protects the prefixes, unless the active one does.
func activatePrefixes(
	ctx context.Context, l *configlog.Log, key ed25519.PrivateKey, prefixes dsv.Protected, confirm func(dsv.Protected) error,
) error {
	next := l.Found.Config
	added, err := newlyProtected(next, prefixes)
	if err != nil {
		return err
	}
	if len(added) == 0 { // An earlier run may have reached only the control topic.
		return l.Spread(ctx)
	}
	if err := confirm(added); err != nil {
		return err
	}
	next.Protected = next.Protected.With(added...)
	return l.Activate(ctx, next, key)
}

// newlyProtected returns those of the prefixes that a CONFIG does not cover, or why its successor cannot.
func newlyProtected(conf meta.Config, prefixes dsv.Protected) (dsv.Protected, error) {
	added := slices.DeleteFunc(slices.Clone(prefixes), conf.Protected.Covers)
	if err := conf.Level.Require(format.Protected, "PREFIX"); err != nil {
		return nil, err
	}
	return added, meta.CheckProtected(conf.Protected.With(added...))
}

// Plan returns the prefixes that Add would add, and changes nothing in the cluster.
func Plan(ctx context.Context, d *setup.Directory, prefixes dsv.Protected) (dsv.Protected, error) {
	l, err := configlog.Open(ctx, d, "dsvctl protect", nil)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	return newlyProtected(l.Found.Config, prefixes)
}

// awaitProtection waits until the nodes that answer have read a CONFIG, and warns of the members that have not.
func awaitProtection(ctx context.Context, d *setup.Directory, key ed25519.PrivateKey, conf meta.Config) error {
	aware, _, err := configlog.AwaitConfig(ctx, d, key, conf, conf.Members)
	if err != nil {
		return err
	}
	for _, id := range conf.Members {
		if !slices.Contains(aware, id) {
			d.Printf("WARNING: %s has not confirmed this. Until it has read the log, it gives ordinary callers its shards "+
				"of the old values, and takes no new ones: see dsvctl status", id)
		}
	}
	return nil
}

// Current reads from the log what is protected now.
func Current(ctx context.Context, d *setup.Directory) (Status, error) {
	l, err := configlog.Open(ctx, d, "dsvctl protect", nil)
	if err != nil {
		return Status{}, err
	}
	defer l.Close()
	return protectionOf(l.Found.Configs, l.Found.Config), nil
}

// Known is Current as the last command in this directory has seen it.
func Known(d *setup.Directory) (Status, error) {
	configs, conf, err := d.KnownConfigs()
	if err != nil || len(configs) == 0 {
		return Status{}, err
	}
	return protectionOf(configs, conf), nil
}

func protectionOf(configs []*metapb.Config, newest meta.Config) Status {
	return Status{
		Prefixes:    append(dsv.Protected{}, newest.Protected...),
		Fingerprint: meta.Fingerprints(configs)[len(configs)-1],
	}
}

// PrintFingerprint prints the fingerprint that end-to-end clients must pin after a change of the members or their keys.
// It prints nothing if no prefix is protected.
func PrintFingerprint(d *setup.Directory) {
	if p, _ := Known(d); len(p.Prefixes) > 0 { // The command has just read that file.
		d.Printf("Give the end-to-end clients of %v the new fingerprint %s: see docs/operate/protect.md", p.Prefixes, p.Fingerprint)
	}
}

// AfterRestore returns what the first CONFIG after a restore protects. The topology may know of prefixes that
// were protected only after the backups, whose newest CONFIG is conf.
func AfterRestore(t *setup.Topology, conf meta.Config) (dsv.Protected, error) {
	wanted, err := setup.ParseProtected(t.Protected)
	if err != nil {
		return nil, err
	}
	all := conf.Protected.With(wanted...)
	return all, meta.CheckProtected(all)
}

// PrintAfterRestore names all that a restore protects, also if that is nothing. Only the operator can know of a
// prefix that is newer than both the backups and the topology.
func PrintAfterRestore(d *setup.Directory, all dsv.Protected) {
	known := "none"
	if len(all) > 0 {
		known = all.String()
	}
	d.Printf("Protected prefixes, according to the backups and the topology: %s. ANY OTHER PREFIX COMES BACK UNPROTECTED. "+
		"If dsvctl protect has named one since, protect it again: see docs/operate/protect.md#backups-and-recovery", known)
}
