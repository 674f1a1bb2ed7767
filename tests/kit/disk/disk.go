// Package disk reads what lies on the disks of nodes and brokers, as an attacker with the keys would.
// It also damages their files, and makes small disks that can be filled and frozen.
package disk

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/shard"
)

// OpenShard opens a row with a shard, as internal/node/replica seals it, with the key that follows from
// the node's root key. path has namespace and key, with a zero byte behind each; n is how many
// shards there are.
func OpenShard(key dsv.Secret, node dsv.NodeID, path []byte, set dsv.ShareSet, n int, row []byte) (shard.Shard, []byte, error) {
	const salt = 16
	if len(row) < 1+salt {
		return shard.Shard{}, nil, errors.New("no row")
	}
	for rank := range n {
		info := append(set.AppendBinary(slices.Clone(row[1:1+salt])), byte(rank))
		key, err := hkdf.Expand(sha256.New, key.Reveal(), string(info), 32)
		if err != nil {
			return shard.Shard{}, nil, err
		}
		b, err := GCM(key).Open(nil, make([]byte, 12), row[1+salt:], append(append(info[salt:], path...), node...))
		if err == nil {
			s, err := shard.Parse(b)
			return s, b, err
		}
	}
	return shard.Shard{}, nil, errors.New("the row does not open")
}

// GCM is AES-GCM with a key of a right length.
func GCM(key []byte) cipher.AEAD {
	b, err := aes.NewCipher(key)
	if err != nil {
		panic(err)
	}
	g, err := cipher.NewGCM(b)
	if err != nil {
		panic(err)
	}
	return g
}

// Copy copies a directory of a node that is off, or of the whole cluster, without what only
// takes space or locks the store.
func Copy(from, to string) error {
	return filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.MkdirAll(filepath.Join(to, rel), 0o700)
		case e.Name() == "BALLAST" || e.Name() == "STORE.LOCK":
			return nil
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, rel), b, 0o600)
	})
}

// ReadLog returns all records of a log that was just opened. One that does not open has no body.
func ReadLog(ctx context.Context, l *commitlog.Log) (all []commitlog.Record, err error) {
	left := map[dsv.Partition]int64{}
	for _, p := range l.Partitions() {
		end, err := l.EndOffset(ctx, p)
		if err != nil {
			return nil, err
		}
		if end > 0 {
			left[p] = end
		}
	}
	if err := l.Start(l.FromOldest()); err != nil {
		return nil, err
	}
	for len(left) > 0 {
		b, err := l.Poll(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range b.Records {
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		}
		all = append(all, b.Records...)
	}
	return all, nil
}
