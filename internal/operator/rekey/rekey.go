// Package rekey replaces an operator key or a member key, for `dsvctl operator replace` and `dsvctl nodes new-key`.
package rekey

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/reports"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// Replace makes a new key for a node, whose old one is lost or compromised, and activates it. If node is "", it
// replaces the operator's other key. After an error it can be run again and goes on.
func Replace(ctx context.Context, d *setup.Directory, key ed25519.PrivateKey, node dsv.NodeID) error {
	command := "dsvctl operator replace"
	if node != "" {
		command = "dsvctl nodes new-key " + string(node)
	}
	l, err := configlog.Open(ctx, d, command, key)
	if err != nil {
		return err
	}
	defer l.Close()
	next := l.Found.Config
	mine := slices.IndexFunc(next.Operators, func(o []byte) bool { return bytes.Equal(o, key.Public().(ed25519.PublicKey)) })
	if mine < 0 || len(next.Operators) != 2 {
		return dsv.Invalid("--with", "is not one of the two current operator keys")
	}
	path, keys, i := d.Layout().OperatorKey(2-mine), &next.Operators, 1-mine
	if node != "" {
		path, keys, i = d.Layout().MemberKey(node), &next.MemberKeys, slices.Index(next.Members, node)
	}
	if i < 0 {
		return dsv.Invalid("ID", fmt.Sprintf("%q is not a member of the cluster", node))
	}
	fresh, err := d.EnsureKey(path + ".new")
	if err != nil {
		return err
	}
	isInUse := bytes.Equal((*keys)[i], fresh)
	switch {
	case isInUse:
		err = l.Spread(ctx)
	case setup.ChainHasKey(l.Found.Configs, fresh):
		return failure.Conflict(path+".new", "is left from an earlier run, and has a key that was used before, so nothing was done: "+
			"delete it, and run this again")
	default:
		*keys = slices.Clone(*keys)
		(*keys)[i] = fresh
		err = l.Activate(ctx, next, key)
	}
	if err == nil {
		err = l.CheckPartitions(ctx)
	}
	if err != nil {
		return err
	}
	if err := os.Rename(path+".new", path); err != nil {
		return failure.File(path, err)
	}
	if err := disk.SyncDir(filepath.Dir(path)); err != nil {
		return failure.File(path, err)
	}
	if isInUse { // This copy of the directory may have kept the very key that somebody has seen.
		d.Printf("finished an earlier run, whose key is replaced next")
		return Replace(ctx, d, key, node)
	}
	if node == "" {
		d.Printf("The new key is %s: put it into its safe, and delete it here. A restore from earlier backups brings the old key back.", path)
		d.Printf("IF SOMEBODY HAS SEEN THE OLD KEY: changes that were made with it remain in effect. " +
			"Revoke all tokens in dsvctl token list that you do not know, and see docs/operate/keys.md#an-operator-key-was-stolen.")
		d.Printf("The fingerprint is now %s. Put it into both safes, and give the key custodians and your own backup jobs %s: "+
			"see docs/operate/keys.md.", d.Topology.Fingerprint, d.Layout().CustodianCluster())
		warnOfUnawareMembers(ctx, d, key, l.Found.Config)
	} else {
		d.Printf("The key of %s is now %s. Copy it to the node, next to its %s, and restart the node, "+
			"which is out of service until then.", node, path, setup.ConfigFile)
		warnOfUnmarkedHost(d, node)
		protect.PrintFingerprint(d)
	}
	return nil
}

// warnOfUnawareMembers names the members that do not confirm that they have read the new operator key.
func warnOfUnawareMembers(ctx context.Context, d *setup.Directory, key ed25519.PrivateKey, now meta.Config) {
	nodes, _ := reports.Nodes(d, key) // after an error all are named
	reports.Ask(ctx, nodes, 0, (*recovery.Client).Report)
	for _, id := range now.Members {
		if !slices.ContainsFunc(nodes, func(n *reports.Node) bool {
			return n.ID == id && n.Err == nil && recovery.Header{ClusterID: now.ClusterID, Configs: n.Configs}.MatchesFingerprint(d.Topology.Fingerprint)
		}) {
			d.Printf("WARNING: %s may not have read this change, so make sure that only your own machines can reach Kafka. "+
				"Before it starts, delete the topics %s.log.N and %[2]s.control.N with an N above %d, "+
				"but none that a later log rebuild or log move of yours has made. See docs/operate/keys.md#an-operator-key-was-stolen.",
				id, d.Topology.TopicPrefix(), now.Generation)
		}
	}
}

// warnOfUnmarkedHost reminds the operator that a new member key locks an attacker out only if it is never sent to
// the compromised machine.
func warnOfUnmarkedHost(d *setup.Directory, node dsv.NodeID) {
	for _, n := range d.Topology.Nodes {
		if mark := d.Layout().CompromiseMark(n.Host); n.ID == node && !setup.Exists(mark) {
			d.Printf("IF ITS MACHINE WAS STOLEN: create the file %s now, or dsvctl install and dsvctl certs push send new keys there.", mark)
		}
	}
}
