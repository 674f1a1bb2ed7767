package extract

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/backup"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
)

// source is one backup while it is read.
type source struct {
	backupset.Backup
	shardKey dsv.Secret
	shards   *state.ShardCipher
	metadata table

	rows []*metapb.Row // the rest of the present batch; empty only at the end
	next func() ([]*metapb.Row, bool)
	stop func()
	err  error // is set when next returns false
}

type sources []*source

// open reads the headers, opens the root keys, and refuses backups that a restore would not take together. The caller
// closes the result, also after an error.
func (s Set) open(ctx context.Context) (all sources, err error) {
	if len(s.Backups) == 0 {
		return nil, dsv.Invalid("BACKUP", "is missing")
	}
	for _, file := range s.Backups {
		src := &source{Backup: backupset.Backup{File: file}}
		src.next, src.stop = iter.Pull(func(yield func([]*metapb.Row) bool) {
			src.err = backup.Read(ctx, file, s.Fingerprint, func(r *recovery.Reader) error {
				return src.decrypt(ctx, r, s.Keys, yield)
			})
		})
		all = append(all, src)
		if err := src.fill(); err != nil {
			return all, err
		}
	}
	_, err = backupset.Compare(lists.Map(all, func(src *source) backupset.Backup { return src.Backup }), s.Warn)
	return all, err
}

var errClosed = errors.New("extract: the backup is not read any further")

// decrypt yields the rows of r in batches.
func (src *source) decrypt(ctx context.Context, r *recovery.Reader, keys []*custodian.Key, yield func([]*metapb.Row) bool) error {
	root, err := custodian.RecoverRoot(r.Shares, r.ClusterID, r.Node, keys)
	if err != nil {
		return err
	}
	key := root.Derive(recovery.KeyLabel)
	defer key.Wipe()
	src.shardKey = root.Derive(state.ShardKeyLabel)
	root.Wipe()
	src.shards = state.NewShardCipher(src.shardKey, r.Node)
	src.Header = r.Header

	err = r.Decrypt(key, func(batch *metapb.Chunk) error {
		if !yield(batch.GetRows()) {
			return errClosed
		}
		return ctx.Err()
	})
	if err != nil {
		return fmt.Errorf("it cannot be used, so take another backup: %w", err)
	}
	return nil
}

// fill reads on until the source has a row, or has ended intact.
func (src *source) fill() error {
	for len(src.rows) == 0 {
		rows, ok := src.next()
		if !ok {
			return src.err
		}
		src.rows = rows
	}
	return nil
}

func (all sources) close() {
	for _, src := range all {
		src.stop()
		src.shardKey.Wipe()
	}
}

// merger reads the sources side by side, in the order of their keys.
type merger struct {
	sources  sources
	progress Progress
	report   func(Progress)
}

// peek returns the smallest key that any source has next, or false if all have ended.
func (m *merger) peek() (key []byte, ok bool) {
	for _, src := range m.sources {
		if len(src.rows) > 0 && (!ok || bytes.Compare(src.rows[0].GetKey(), key) < 0) {
			key = src.rows[0].GetKey()
			ok = true
		}
	}
	return key, ok
}

// take passes the row with this key in every source that has it next, and calls each with it, unless each is nil.
func (m *merger) take(key []byte, each func(src *source, value []byte)) error {
	for _, src := range m.sources {
		if len(src.rows) == 0 || !bytes.Equal(src.rows[0].GetKey(), key) {
			continue
		}
		value := src.rows[0].GetValue()
		if each != nil {
			each(src, value)
		}
		m.progress.Bytes += int64(len(key) + len(value))
		src.rows = src.rows[1:]
		if len(src.rows) == 0 {
			m.report(m.progress)
		}
		if err := src.fill(); err != nil {
			return err
		}
	}
	return nil
}
