// Package extract rebuilds secrets from the backups of k nodes and the keys of enough custodians, without a cluster.
//
// It takes each partition as a restore does that trusts all the backups: as a rule from the newest backup that k holders
// have reached. A version that a newer backup has explicitly destroyed is no longer current. Whatever else the newer
// backups know is reported, and never mixed in.
//
// All backups are read once, side by side, in the order of their keys. The metadata come first, and those of the
// selected secrets stay in memory. The shards follow, and are dropped as soon as their version is rebuilt. Nothing is
// written to a disk, and nothing is returned before the signature at the end of every backup is verified.
package extract

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// Set is the backups of some nodes, with what it takes to open them.
type Set struct {
	Backups     []string // paths, or s3://BUCKET/KEY
	Fingerprint string   // that every backup must fit
	Keys        []*custodian.Key

	Warn     func(string, ...any) // is told of backups that are in doubt
	Progress func(Progress)       // is called after every few kilobytes
}

// Progress says how far the work is.
type Progress struct {
	Bytes    int64 // of the rows that were read, in all backups together
	Versions int   // that are to be rebuilt; 0 until the metadata are read
	Rebuilt  int
}

// Selection names secrets. The zero Selection has all.
type Selection struct {
	Namespace dsv.Namespace
	Key       dsv.Key // if set, only this secret of the namespace
	Recursive bool    // also the namespaces below
}

func (s Selection) has(path dsv.Path) bool {
	switch {
	case s.Namespace.IsZero():
		return true
	case path.NS == s.Namespace:
		return s.Key.IsZero() || path.Key == s.Key
	}
	return s.Recursive && s.isAbove(path.NS)
}

func (s Selection) isAbove(ns dsv.Namespace) bool {
	return !s.Namespace.IsZero() && ns != s.Namespace && dsv.LiesUnder(ns.String(), s.Namespace.String())
}

// leavesOut reports whether only Recursive is missing to select a namespace.
func (s Selection) leavesOut(ns dsv.Namespace) bool {
	return s.Key.IsZero() && !s.Recursive && s.isAbove(ns)
}

// String returns NS:KEY, NS: or "".
func (s Selection) String() string {
	if s.Namespace.IsZero() {
		return ""
	}
	return dsv.Path{NS: s.Namespace, Key: s.Key}.String()
}

// Secret is a version that was rebuilt. The caller wipes its value.
type Secret struct {
	Path    dsv.Path
	Version uint64
	Value   dsv.Secret
	Labels  dsv.Labels
	carried.Properties
}

// Check rebuilds every version of the selected secrets that is not destroyed, and keeps no value. What cannot be
// rebuilt is in the report, and is no error.
func (s Set) Check(ctx context.Context, sel Selection) (Report, error) {
	c, err := s.run(ctx, sel, func(*secret, *version) use { return verifyOnly })
	if err != nil {
		return Report{}, err
	}
	if len(c.secrets) == 0 && !sel.Namespace.IsZero() {
		return Report{}, c.errNoSecret()
	}
	r := c.newReport()
	if sel.Namespace.IsZero() { // A restore refuses such a set even if the partition is empty.
		r.addShortPartitions(c)
	}
	for _, sec := range c.secrets {
		r.addChange(sec)
		for _, v := range sec.versions {
			r.addVersion(c, sec, v)
		}
	}
	if !sel.Key.IsZero() {
		r.History = c.secrets[0].history()
	}
	return r, nil
}

// Secret rebuilds one version of a secret, also a deleted or expired one. With number 0 it is the version that was
// current, and never another one in its place.
func (s Set) Secret(ctx context.Context, path dsv.Path, number uint64) (Secret, Report, error) {
	wanted := func(sec *secret, v *version) bool { return v.number == number || number == 0 && v == sec.current }
	c, err := s.run(ctx, Selection{Namespace: path.NS, Key: path.Key}, func(sec *secret, v *version) use {
		if wanted(sec, v) {
			return keepValue
		}
		return verifyOnly // An error then names the versions that can be had.
	})
	if err != nil {
		return Secret{}, Report{}, err
	}
	defer c.wipe()
	if len(c.secrets) == 0 {
		return Secret{}, Report{}, c.errNoSecret()
	}
	sec := c.secrets[0]
	for _, v := range sec.versions {
		if !wanted(sec, v) || !v.rebuilt {
			continue
		}
		r := c.newReport()
		r.addVersion(c, sec, v)
		if number == 0 {
			r.addChange(sec)
		} else {
			r.addRenumbering(sec)
		}
		return sec.export(v), r, nil
	}
	return Secret{}, Report{}, c.errNoValue(sec, number)
}

// Current rebuilds the current version of each selected secret, in the order of their names. The report names those
// that cannot be rebuilt. It is an error if none can.
func (s Set) Current(ctx context.Context, sel Selection) ([]Secret, Report, error) {
	c, err := s.run(ctx, sel, func(sec *secret, v *version) use {
		if v == sec.current {
			return keepValue
		}
		return skip
	})
	if err != nil {
		return nil, Report{}, err
	}
	defer c.wipe()
	var secrets []Secret
	r := c.newReport()
	for _, sec := range c.secrets {
		r.addChange(sec)
		if sec.current == nil {
			r.addLeftOut(sec)
			continue
		}
		r.addVersion(c, sec, sec.current)
		if sec.current.rebuilt {
			secrets = append(secrets, sec.export(sec.current))
		}
	}
	switch {
	case len(secrets) > 0:
		return secrets, r, nil
	case r.Lost > 0:
		return nil, r, dsv.E(dsv.KindUnavailable, dsv.CodeNotEnoughShards, "no secret of "+sel.String()+" can be rebuilt")
	}
	return nil, r, c.errNoSecret()
}

// run reads the backups, and rebuilds the selected versions as useOf says. The caller wipes what is kept.
func (s Set) run(ctx context.Context, sel Selection, useOf func(*secret, *version) use) (*catalog, error) {
	sources, err := s.open(ctx)
	defer sources.close()
	if err != nil {
		return nil, err
	}
	c := newCatalog(sources, sel)
	if err := c.checkHolders(); err != nil {
		return nil, err
	}
	m := &merger{sources: sources, report: s.Progress}
	if err := c.readMetadata(m); err != nil {
		return nil, err
	}
	if err := c.rebuild(m, useOf); err != nil {
		c.wipe()
		return nil, err
	}
	c.choose()
	return c, nil
}

// Harden keeps the memory of this process out of core files and from other programs of its user, where the system
// can do that. A program calls it before it reads a key.
func Harden() error { return keeper.Harden() }
