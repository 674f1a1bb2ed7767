package setup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// KnownConfigs returns the CONFIGs that commands in this directory have seen active or have sent, and the newest of
// them. There are none after a restore, or if the file was deleted. If a command knew only the first CONFIG, it would
// accept the log of an attacker with a replaced key, and sign a second CONFIG for an epoch that the log has lost.
func (d *Directory) KnownConfigs() (all []*metapb.Config, now meta.Config, err error) {
	text, err := textfile.ReadBytes(d.Layout().KnownConfigs(), textfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, now, nil
	}
	var list [][]byte
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err == nil {
		all, now, err = meta.ReadChain(list, d.Topology.Cluster.ID)
	}
	return all, now, failure.File(d.Layout().KnownConfigs(), err)
}

// RememberConfigs stores what KnownConfigs returns.
func (d *Directory) RememberConfigs(all []*metapb.Config) error {
	text, _ := json.MarshalIndent(meta.WriteChain(all), "", " ") // it has only bytes
	return identity.WriteAtomic(d.Layout().KnownConfigs(), text, 0o600)
}

// UpdateTopology saves what the topology and the custodians' file repeat of the log: the fingerprint and the protected
// prefixes. configs are the log's CONFIGs, and newest is the last of them.
func (d *Directory) UpdateTopology(configs []*metapb.Config, newest meta.Config) error {
	if now := ChainFingerprint(configs); now != d.Topology.Fingerprint {
		d.Topology.Fingerprint = now
		if _, err := d.WriteCustodianCluster(); err != nil {
			return err
		}
		if err := d.WriteTopology(); err != nil {
			return err
		}
	}
	return d.noteProtected(newest)
}

// CheckMembers refuses a directory whose topology lacks a member of c, unless that member is among except, or this
// directory has removed it since. A command would not ask that node, and so get a wrong picture of the cluster.
func (d *Directory) CheckMembers(c meta.Config, except ...dsv.NodeID) error {
	_, known, _ := d.KnownConfigs() // the caller has read it
	for _, id := range c.Members {
		if !slices.Contains(except, id) && !slices.Contains(known.Removed, id) && !slices.Contains(d.Topology.Members(), id) {
			return failure.Conflict(d.Layout().Topology(), fmt.Sprintf("lacks %s, which is a member, so nothing was done. "+
				"Use the copy of this directory that has added it, or repeat that dsvctl member command: "+
				"see docs/operate/members.md#if-a-change-is-stuck", id))
		}
	}
	return nil
}

// MemberKey returns the public key of a member's key file in the directory, or nil if that cannot be read.
func (d *Directory) MemberKey(id dsv.NodeID) []byte {
	seed, err := identity.ReadKeyFile(d.Layout().MemberKey(id))
	if err != nil {
		return nil
	}
	defer seed.Wipe()
	return bytes.Clone(public(seed))
}

// KeyOfMember returns the public key that a node must prove, given what KnownConfigs returns.
//
// The key in the node's folder counts only if it is newer than all known CONFIGs, as after a restore. Otherwise
// another copy of the directory may have replaced it. If both are missing, no key counts: somebody has deleted
// the known CONFIGs, and the keys of the first one may have been replaced.
func (d *Directory) KeyOfMember(id dsv.NodeID, configs []*metapb.Config, known meta.Config) []byte {
	key := d.MemberKey(id)
	if key == nil || ChainHasKey(configs, key) {
		return known.KeyOf(id)
	}
	return key
}

// UsedGeneration returns the highest generation for which this directory has signed a CONFIG, or 0. No generation is
// used twice, even if its topics are gone: with the CONFIG of a run that broke off, a node could open the new log
// before the old tokens are revoked there.
func (d *Directory) UsedGeneration() (int, error) {
	path := d.Layout().UsedGeneration()
	text, err := textfile.ReadBytes(path, textfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, failure.File(path, err)
	}
	generation, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return generation, failure.File(path, err)
}

// SaveUsedGeneration stores what UsedGeneration returns.
func (d *Directory) SaveUsedGeneration(generation int) error {
	return identity.WriteAtomic(d.Layout().UsedGeneration(), fmt.Appendln(nil, generation), 0o600)
}
