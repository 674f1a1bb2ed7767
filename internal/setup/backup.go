package setup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/rescue"
)

// Backup copies the store of a node into a new file in dir. It returns the file's path, and how many
// of its shards the node lacked. author is who signs for it with key. Together with the backups that
// lie there already it must not open every secret, unless together says so.
func Backup(ctx context.Context, c *people.Cluster, node dsv.NodeID, author string, key ed25519.PrivateKey, dir string, together bool) (path string, lacks int, err error) {
	i := slices.IndexFunc(c.Nodes, func(n people.Node) bool { return n.ID == node })
	if i < 0 {
		return "", 0, dsv.Invalid("NODE", fmt.Sprintf("%q is no node of the cluster", node))
	}
	conf, err := c.TLS(node, rescue.Protocol)
	if err != nil {
		return "", 0, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", 0, local(dir, err)
	}
	f, err := os.CreateTemp(dir, ".backup-")
	if err != nil {
		return "", 0, local(dir, err)
	}
	defer os.Remove(f.Name()) // without effect once it has its name
	defer f.Close()
	n := rescue.Node{ID: node, API: c.Nodes[i].API, TLS: conf, Cluster: c.ID, Author: author, Key: key}
	h, err := n.Backup(ctx, f)
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		return "", 0, fmt.Errorf("%s gave no whole backup: %w", node, err)
	}
	if h.Node != node || h.ClusterID != c.ID || h.Cluster != c.Name { // its file gets a name from these
		return "", 0, fmt.Errorf("%s gave a backup of %q of cluster %q", node, h.Node, h.Cluster)
	}
	if !together {
		if err := apart(dir, h); err != nil {
			return "", 0, err
		}
	}
	path = filepath.Join(dir, backupNameOf(h))
	return path, h.Lacks, os.Rename(f.Name(), path)
}

// apart refuses a directory that would have backups of k nodes.
func apart(dir string, h rescue.Header) error {
	_, now, err := chain(h.Configs, h.ClusterID)
	if err != nil {
		return err
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.dsvbackup"))
	if err != nil {
		return err
	}
	nodes := map[dsv.NodeID]bool{h.Node: true}
	for _, path := range files {
		f, err := os.Open(path)
		if err != nil {
			return local(path, err)
		}
		o, _, err := rescue.ReadHeader(f)
		f.Close()
		if err == nil && o.ClusterID == h.ClusterID {
			nodes[o.Node] = true
		}
	}
	if len(nodes) < now.Q.K {
		return nil
	}
	return dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf("%s would have backups of %d nodes: with the keys of the people, that is every secret in one place. Keep them apart, or add --together", dir, len(nodes)))
}

// VerifyBackup reads a whole backup and finds any damage.
func VerifyBackup(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", local(path, err)
	}
	defer f.Close()
	h, err := rescue.Check(f)
	if err != nil {
		return "", errors.Join(dsv.Invalid("FILE", path+" is damaged"), err)
	}
	return fmt.Sprintf("%s is whole: node %s of cluster %s, as of %s, when it lacked %d shards", path, h.Node, h.Cluster, h.Time.Format("2006-01-02 15:04:05 MST"), h.Lacks), nil
}
