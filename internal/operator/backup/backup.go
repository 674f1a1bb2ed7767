// Package backup keeps the backups of nodes in a directory or on S3. It has no key that opens them.
package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/recovery"
)

// A full backup is named CLUSTER-NODE-TIME.dsvbackup, and one that builds on it
// CLUSTER-NODE-TIME.until-TIME.dsvbackup.
const (
	suffix = ".dsvbackup"
	stamp  = "2006-01-02T150405.000Z"
)

var named = regexp.MustCompile(`^(.+?)(-\d{4}-\d\d-\d\dT[\d.]+Z)(\.until-[\dT.-]+Z)?\.dsvbackup$`)

// Options of Make.
type Options struct {
	Out         string               // a directory, or s3://BUCKET[/PREFIX]
	Together    bool                 // backups of k nodes may lie there
	Incremental bool                 // leave out what the newest full backup there has
	Job         bool                 // look at nothing outside Out, and keep the new file only if it can be read back
	Note, Warn  func(string, ...any) // Warn is told if the backup may lack something

	segments segmentSource
}

// Make copies the store of a node into a new file, and returns its name. author signs for it with key.
func Make(ctx context.Context, c *custodian.Cluster, node dsv.NodeID, author string, key ed25519.PrivateKey, o Options) (string, error) {
	n, err := clientOf(c, node, author, key)
	if err != nil {
		return "", err
	}
	o.segments = n
	return o.store(ctx, c, node, n.Backup)
}

func clientOf(c *custodian.Cluster, node dsv.NodeID, author string, key ed25519.PrivateKey) (*recovery.Client, error) {
	i := slices.IndexFunc(c.Nodes, func(n custodian.Node) bool { return n.ID == node })
	if i < 0 {
		return nil, dsv.Invalid("NODE", fmt.Sprintf("%q is not a node of the cluster", node))
	}
	conf, err := c.TLS(node, recovery.Protocol)
	if err != nil {
		return nil, err
	}
	return &recovery.Client{ID: node, API: c.Nodes[i].API, TLS: conf, Cluster: c.ID, Author: author, Key: key}, nil
}

func (o Options) store(ctx context.Context, c *custodian.Cluster, node dsv.NodeID, ask func(context.Context, func(*recovery.Reader) error) error) (string, error) {
	dir := dirOf(o.Out)
	p, err := storageOf(o.Out)
	if err != nil {
		return "", err
	}
	files, err := p.list(ctx, dir)
	if err != nil {
		return "", fmt.Errorf("--out %s: %w", o.Out, err)
	}
	if len(files) == 0 {
		o.Note("%s is empty: if it should have earlier backups, check its name and that it is mounted", o.Out)
	}
	stem := dir + c.Name + "-" + string(node)
	neighbours, err := o.neighbours(ctx, p, files, stem)
	if err != nil {
		return "", fmt.Errorf("--out %s: %w", o.Out, err)
	}
	var file string
	var header recovery.Header
	if err := ask(ctx, func(r *recovery.Reader) error {
		if r.Node != node || !r.MatchesFingerprint(cmp.Or(c.Fingerprint, c.ID)) || r.Cluster != c.Name {
			return fmt.Errorf("it sent a backup of node %q of cluster %q, "+
				"which does not match its name or the fingerprint in the --cluster file", r.Node, r.Cluster)
		}
		if err := o.checkSeparation(neighbours.names(), r.Header); err != nil {
			return err
		}
		if gap := r.Shortfall(); gap != "" {
			o.Warn("%s %s: back up all other nodes too, and this one again when dsvctl status says HEALTHY", node, gap)
		}
		if owned, of, text := r.HeldPartitions(); owned == 0 {
			o.Warn("%s: back up another node, see dsvctl member list", text)
		} else if owned < of {
			o.Note("%s", text)
		}
		header = r.Header
		var base recovery.Index
		file, base = o.plan(ctx, files.names(), stem, r.Header)
		err := p.put(ctx, file, func(w io.Writer) error {
			if err := r.Copy(w, base); err != nil {
				return err
			}
			files, err := p.list(ctx, dir) // others may have come meanwhile
			if err != nil {
				return err
			}
			return o.checkSeparation(files.names(), r.Header)
		})
		if err != nil || !o.Job {
			return err
		}
		return verifyWritten(ctx, p, file, cmp.Or(c.Fingerprint, c.ID)) // The node counts the backup only after this.
	}); err != nil {
		return "", fmt.Errorf("no backup of %s was made in %s: %w", node, o.Out, err)
	}
	if err := folderIn(p, dir, header.ClusterID, node).complete(ctx, header, o.segments); err != nil {
		o.Warn("the backup has all secrets, but lacks older parts of the audit log, which the next one takes: %v", err)
	}
	return file, nil
}

// neighbours returns the files from which a new backup must be kept apart. These are the files of its place, or those of
// the whole bucket when somebody takes a node's first backup there by hand. The names of the node's backups begin with stem.
func (o Options) neighbours(ctx context.Context, p storage, files listing, stem string) (listing, error) {
	b, isBucket := p.(bucket)
	hasBackup := slices.ContainsFunc(files.names(), func(file string) bool { return strings.HasPrefix(file, stem+"-") })
	if !isBucket || o.Job || o.Together || hasBackup {
		return files, nil
	}
	all, err := b.listAll(ctx)
	if all == nil {
		return files, err
	}
	return all, err
}

// verifyWritten reads a new backup back. It deletes one that fails, which would otherwise pass for the newest.
func verifyWritten(ctx context.Context, p storage, file, fingerprint string) error {
	err := Read(ctx, file, fingerprint, func(r *recovery.Reader) error { return r.Copy(io.Discard, nil) })
	if err == nil {
		return nil
	}
	return errors.Join(fmt.Errorf("what was written cannot be read back: %w", err), p.remove(ctx, file))
}

// plan returns the name of a new backup that begins with stem, and what it builds on. The time in
// it is that of this machine: else a node could have its older backups overwritten.
func (o Options) plan(ctx context.Context, files []string, stem string, h recovery.Header) (file string, base recovery.Index) {
	now, weekAgo := time.Now().UTC().Format(stamp), time.Now().UTC().AddDate(0, 0, -7).Format(stamp)
	for _, f := range slices.Backward(files) {
		if m := named.FindStringSubmatch(f); !o.Incremental || m == nil || m[1] != stem || m[3] != "" || m[2] < "-"+weekAgo || m[2] > "-"+now { // a rule that deletes by age relies on that week
			continue
		}
		err := read(ctx, f, func(r *recovery.Reader) (err error) {
			if !bytes.Equal(r.Shares, h.Shares) || len(r.Configs) != len(h.Configs) { // the operator will delete that one
				return errors.New("the root key, the key custodians, or the cluster's keys, members or log have changed since the last full backup")
			}
			base, err = r.Index()
			return err
		})
		if err == nil {
			return strings.TrimSuffix(f, suffix) + ".until-" + now + suffix, base
		}
		o.Note("%v, so this is a full backup", err)
		break
	}
	return stem + "-" + now + suffix, nil
}

// checkSeparation refuses a folder or bucket that would have backups of k nodes. It goes by their names, since who may
// write backups need not be allowed to read them.
func (o Options) checkSeparation(files []string, h recovery.Header) error {
	nodes := map[string]bool{string(h.Node): true}
	for _, f := range files {
		if name, ok := strings.CutPrefix(path.Base(f), h.Cluster+"-"); ok && named.MatchString(name) {
			nodes[named.FindStringSubmatch(name)[1]] = true
		}
	}
	if c, err := h.Config(); err != nil || o.Together || len(nodes) < c.Q.K {
		return err
	}
	return dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf("another backup in %s would put the backups of %s into one directory or "+
		"bucket. Together with the key custodians' keys, they would reveal every secret. Keep them apart, or add --together",
		o.Out, strings.Join(slices.Sorted(maps.Keys(nodes)), ", ")))
}

// read opens a backup, and the full one that it builds on.
func read(ctx context.Context, file string, use func(*recovery.Reader) error) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", file, err)
		}
	}()
	p, err := storageOf(file)
	if err != nil {
		return err
	}
	f, err := p.open(ctx, file)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := recovery.NewReader(f)
	if err != nil {
		return err
	}
	m := named.FindStringSubmatch(file)
	if m == nil || m[3] == "" {
		return use(r)
	}
	if err := read(ctx, m[1]+m[2]+suffix, func(base *recovery.Reader) error {
		r.Base = base
		return use(r)
	}); err != nil {
		return fmt.Errorf("together with %w", err)
	}
	return nil
}

// Read opens a backup for use. It refuses one that does not fit fingerprint. Only the end of the Reader proves that a
// node of that cluster has made the backup.
func Read(ctx context.Context, file, fingerprint string, use func(*recovery.Reader) error) error {
	if strings.ContainsFunc(file, func(r rune) bool { return !unicode.IsGraphic(r) || r == unicode.ReplacementChar || r == '\\' }) { // it is printed, and could make up lines
		return dsv.Invalid("BACKUP", fmt.Sprintf("%q is not a name that dsvctl backup creates: the file was renamed", file))
	}
	return read(ctx, file, func(r *recovery.Reader) error {
		if !r.MatchesFingerprint(strings.ToLower(fingerprint)) {
			return dsv.Invalid(file, "does not match the fingerprint (64 hex digits). If you typed that correctly, "+
				"the backup is from another cluster, is forged, or was made before an operator key was replaced: "+
				"see docs/operate/restore.md#if-the-restore-is-refused")
		}
		return use(r)
	})
}

// Verify reads all of a backup, and finds any damage. It refuses one that does not fit fingerprint.
func Verify(ctx context.Context, file, fingerprint string) (b backupset.Backup, err error) {
	err = Read(ctx, file, fingerprint, func(r *recovery.Reader) (err error) {
		b = backupset.Backup{File: file, Header: r.Header}
		b.SHA256, b.LackingSegments, err = copyFull(ctx, io.Discard, file, r)
		return err
	})
	return b, err
}

// Copy writes a verified backup to w as one whole file. The receiver compares its SHA-256, since the file may have been
// replaced meanwhile. No byte of another node's backup is written.
func Copy(ctx context.Context, b backupset.Backup, w io.Writer) error {
	return read(ctx, b.File, func(r *recovery.Reader) error {
		if r.ClusterID != b.ClusterID || r.Node != b.Node {
			return errors.New("somebody has put another backup in its place since it was verified")
		}
		_, _, err := copyFull(ctx, w, b.File, r)
		return err
	})
}

// copyFull writes the backup in file as one whole file, with the segments of its audit log. It returns the SHA-256 of
// that in hex, and how many segments it lacks.
func copyFull(ctx context.Context, w io.Writer, file string, r *recovery.Reader) (sum string, lacking int, err error) {
	h := sha256.New()
	w = io.MultiWriter(w, h)
	if err = r.Copy(w, nil); err == nil {
		lacking, err = attachSegments(ctx, w, file, r)
	}
	return fmt.Sprintf("%x", h.Sum(nil)), lacking, err
}

// Get puts a backup into the data directory of a new node, as one whole file. sum is what Verify has returned for it.
func Get(ctx context.Context, file, sum, dir string) error {
	if has, _ := os.ReadDir(filepath.Join(dir, "store")); len(has) > 0 { // that node would refuse to start
		return dsv.E(dsv.KindConflict, dsv.CodeExists, dir+" already contains a node's store, and a backup needs an empty directory. "+
			"To start this node from the backup, stop it and move that directory away")
	}
	return read(ctx, file, func(r *recovery.Reader) error {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		return directory{}.put(ctx, filepath.Join(dir, recovery.RestoreFile), func(w io.Writer) error {
			got, _, err := copyFull(ctx, w, file, r)
			if err == nil && !strings.EqualFold(got, sum) {
				return dsv.Invalid("--sha256", "does not match this backup, so it is not the one that dsvctl restore checked. "+
					"If you copied the command correctly, somebody has replaced the backup")
			}
			return err
		})
	})
}
