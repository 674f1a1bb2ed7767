package extract

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// catalog is what the metadata of a set say of the selected secrets.
type catalog struct {
	sources    sources
	conf       meta.Config
	selection  Selection
	partitions []partition
	contents   map[dsv.ShareSet]*content
	secrets    []*secret         // the selected ones, in the order of their names; set by choose
	destroys   meta.DestroyIndex // of all secrets, since a selected one may have moved anywhere
	torn       []meta.Move       // from or to the selection, whose secrets the set has under no name; set by choose
	hasBelow   bool              // the selection leaves out a namespace below its own
}

func newCatalog(all sources, sel Selection) *catalog {
	conf, _ := all[0].Config() // All backups have the same members, and so the same holders.
	c := &catalog{sources: all, conf: conf, selection: sel, partitions: make([]partition, conf.Partitions)}
	c.contents = map[dsv.ShareSet]*content{}
	for p := range c.partitions {
		c.partitions[p].id = dsv.Partition(p)
		c.partitions[p].holders = lists.Count(all, func(src *source) bool { return conf.Holds(p, src.Node) })
	}
	return c
}

func (c *catalog) partitionOf(ns dsv.Namespace) dsv.Partition {
	return meta.PartitionOf(ns, c.conf.Partitions)
}

// onePartition returns the partition of the selection, or false if it can have secrets in any.
func (c *catalog) onePartition() (dsv.Partition, bool) {
	return c.partitionOf(c.selection.Namespace), !c.selection.Namespace.IsZero() && !c.selection.Recursive
}

// checkHolders refuses a set that cannot give any of the selected secrets, before it is read.
func (c *catalog) checkHolders() error {
	if len(c.sources) < c.conf.Q.K {
		return dsv.Invalid("BACKUP", fmt.Sprintf("names backups of only %d nodes, and %d are needed", len(c.sources), c.conf.Q.K))
	}
	p, isOne := c.onePartition()
	if isOne && c.partitions[p].holders < c.conf.Q.K {
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotEnoughShards, c.selection.String()+" is in "+c.tooFewHolders(p))
	}
	return nil
}

// asOf returns the time up to which the set has all writes of the selection.
func (c *catalog) asOf() time.Time {
	if p, isOne := c.onePartition(); isOne {
		return c.partitions[p].taken().base.Time
	}
	times := lists.Map(c.partitions, func(p partition) time.Time { return p.taken().base.Time })
	return slices.MinFunc(times, time.Time.Compare)
}

// readMetadata reads the backups up to their shards, and finds the snapshots and their secrets.
func (c *catalog) readMetadata(m *merger) error {
	differs, err := c.loadTables(m)
	if err != nil {
		return err
	}
	for i := range c.partitions {
		p := &c.partitions[i]
		if err := p.findSnapshots(c.sources, c.conf); err != nil {
			return err
		}
		if err := p.findEnded(c.sources, differs, &c.destroys); err != nil {
			return err
		}
	}
	for path, differ := range differs {
		if err := c.addSecret(path, differ); err != nil {
			return err
		}
	}
	for _, src := range c.sources {
		src.metadata = table{}
	}
	return nil
}

// addSecret adds a secret to the snapshots of its partition, if it is selected or may decide between them.
func (c *catalog) addSecret(path dsv.Path, differs bool) error {
	p := &c.partitions[c.partitionOf(path.NS)]
	decides := differs && len(p.snapshots) > 1
	if !decides && !c.selection.has(path) {
		return nil
	}
	var sec *secret
	for _, snap := range p.snapshots {
		if sec == nil || differs {
			sec = &secret{path: path, partition: p.id, differs: differs}
			if err := c.read(sec, snap); err != nil {
				return err
			}
		}
		snap.secrets = append(snap.secrets, sec)
	}
	return nil
}

// choose takes one snapshot of each partition, and from these the selected secrets.
func (c *catalog) choose() {
	for i := range c.partitions {
		p := &c.partitions[i]
		p.choose()
		for _, sec := range p.taken().secrets {
			exists := len(sec.versions) > 0 || sec.change != ""
			if exists && c.selection.has(sec.path) {
				c.secrets = append(c.secrets, sec)
			}
		}
	}
	offsets := lists.Map(c.partitions, func(p partition) int64 { return p.taken().offset })
	c.torn = slices.DeleteFunc(c.destroys.TornMoves(offsets), func(m meta.Move) bool {
		return !c.selection.has(m.From) && !c.selection.has(m.To)
	})
	slices.SortFunc(c.secrets, func(a, b *secret) int {
		return cmp.Or(cmp.Compare(a.path.NS.String(), b.path.NS.String()), cmp.Compare(a.path.Key.String(), b.path.Key.String()))
	})
}

// needs reports whether the metadata of a secret are needed. With more than k backups, any secret of a partition can
// decide which snapshot counts.
func (c *catalog) needs(path dsv.Path) bool {
	if c.selection.has(path) {
		return true
	}
	if len(c.sources) == c.conf.Q.K {
		return false
	}
	p, isOne := c.onePartition()
	return !isOne || c.partitionOf(path.NS) == p
}

// loadTables fills the table of each source with the heads and the rows of the secrets that are needed. Equal rows share
// their memory. It returns these secrets, and for each whether the backups differ in it.
func (c *catalog) loadTables(m *merger) (differs map[dsv.Path]bool, err error) {
	differs = map[dsv.Path]bool{}
	for {
		key, ok := m.peek()
		if !ok || string(key) >= state.ShardRows {
			return differs, nil
		}
		path, ofSecret := meta.SecretOfRow(key)
		c.hasBelow = c.hasBelow || ofSecret && c.selection.leavesOut(path.NS)
		needed := ofSecret && c.needs(path)
		stays := needed || meta.IsHeadRow(key)

		var first []byte
		equal := 0
		err := m.take(key, func(src *source, value []byte) {
			isNew := equal == 0 || !bytes.Equal(value, first)
			if ofSecret && isNew {
				c.destroys.AddRow(&metapb.Row{Key: key, Value: value})
			}
			if equal == 0 {
				first = value
			}
			if bytes.Equal(value, first) {
				value = first
				equal++
			}
			if stays {
				src.metadata.rows = append(src.metadata.rows, store.Row{Key: key, Value: value})
			}
		})
		if err != nil {
			return nil, err
		}
		if needed {
			differs[path] = differs[path] || equal < len(c.sources)
		}
	}
}

// wipe overwrites the values that were kept.
func (c *catalog) wipe() {
	for _, content := range c.contents {
		content.value.Wipe()
	}
}
