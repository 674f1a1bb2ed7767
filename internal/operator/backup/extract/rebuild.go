package extract

import (
	"bytes"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store/state"
)

// use says what is done with a version.
type use uint8

const (
	skip use = iota
	verifyOnly
	keepValue
)

// content is the value of one share set, and how far it is rebuilt. All snapshots that have its version share it.
type content struct {
	path    dsv.Path
	digests [][]byte
	use     use

	good    int // how many shards have matched their digests, k at most
	rebuilt bool
	err     error      // of k good shards that give no value
	value   dsv.Secret // only with keepValue
}

// contentOf returns the content of a version that is not destroyed.
func (c *catalog) contentOf(v meta.Version) *content {
	known := c.contents[v.ShareSet]
	switch {
	case known == nil:
		c.contents[v.ShareSet] = &content{path: v.Path, digests: v.Digests}
		return c.contents[v.ShareSet]
	case known.path != v.Path:
		return &content{err: errors.New("another secret refers to the same shards, so a backup may be forged")}
	}
	return known
}

// rebuild reads the backups to their ends, and combines the shards of each selected version as useOf says.
func (c *catalog) rebuild(m *merger, useOf func(*secret, *version) use) error {
	c.setUses(useOf)
	for _, content := range c.contents {
		if content.use != skip {
			m.progress.Versions++
		}
	}
	for key, ok := m.peek(); ok; key, ok = m.peek() {
		set := setOfRow(key)
		content := c.contents[set]
		if content == nil || content.use == skip {
			if err := m.take(key, nil); err != nil {
				return err
			}
			continue
		}
		shards := map[int]shard.Verified{}
		err := m.take(key, func(src *source, row []byte) { c.addShard(shards, set, src, row) })
		c.combine(set, shards)
		if content.rebuilt {
			m.progress.Rebuilt++
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *catalog) setUses(useOf func(*secret, *version) use) {
	for _, p := range c.partitions {
		for _, snap := range p.snapshots {
			for _, sec := range snap.secrets {
				for _, v := range sec.versions {
					if c.selection.has(sec.path) {
						v.use = max(v.use, useOf(sec, v))
					}
					if sec.differs { // It may decide which snapshot counts.
						v.use = max(v.use, verifyOnly)
					}
				}
			}
		}
	}
}

// setOfRow returns the share set of a shard's row, and the zero set for any other row.
func setOfRow(key []byte) dsv.ShareSet {
	if !bytes.HasPrefix(key, []byte(state.ShardRows)) {
		return dsv.ShareSet{}
	}
	set, _ := state.ShareSetOfKey(key) // A malformed key names no version.
	return set
}

// addShard adds the shard in a row to shards, by rank, if they are too few and it matches its digest.
func (c *catalog) addShard(shards map[int]shard.Verified, set dsv.ShareSet, src *source, row []byte) {
	content := c.contents[set]
	rank := slices.Index(c.conf.Holders[c.partitionOf(content.path.NS)], src.Node)
	if len(shards) == c.conf.Q.K || rank < 0 || rank >= len(content.digests) {
		return
	}
	encoded, err := src.shards.Open(content.path, set, rank, row)
	if err != nil {
		return
	}
	verified, err := shard.Verify(c.conf.Q, encoded, set, rank, content.digests[rank])
	if err != nil {
		clear(encoded)
		return
	}
	shards[rank] = verified
}

// combine rebuilds a content if the shards are enough, and wipes them.
func (c *catalog) combine(set dsv.ShareSet, shards map[int]shard.Verified) {
	content := c.contents[set]
	content.good = len(shards)
	if content.good == c.conf.Q.K {
		binding := shard.Binding{ClusterID: c.conf.ClusterID, Path: content.path, Set: set}
		content.value, content.err = shard.CombineVerified(c.conf.Q, binding, content.digests, shards)
		content.rebuilt = content.err == nil
	}
	if content.use != keepValue {
		content.value.Wipe()
		content.value = dsv.Secret{}
	}
	content.use = skip
	for _, s := range shards {
		s.Wipe()
	}
}
