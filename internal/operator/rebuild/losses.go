package rebuild

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
)

// maxLosses is how many changes are named of one snapshot, since a node can invent any number.
const maxLosses = 100_000

// losses is what other nodes lose if a snapshot is chosen.
type losses struct {
	rivals  []*reported // the nodes that have changes which the snapshot lacks, or that could not be compared
	changes []string    // those changes, and what could not be compared
	// revocations revoke the tokens, roles, issuers and bindings that count in the snapshot, and that a rival has revoked.
	revocations []*auth.Setting
	logouts     []repetition // that a rival has, and the snapshot lacks
}

// snapshotDiff finds the changes that a base snapshot lacks. It takes all chunks of the base first.
type snapshotDiff interface {
	AddBase(*metapb.Chunk)
	MissingFromBase(*metapb.Chunk) []string
}

// compare reads the snapshots that nodes have of a partition, and finds the changes that c lacks.
func (b *rebuild) compare(ctx context.Context, c candidate, nodes []*reported, index int) losses {
	base := c.same[0]
	p := recovery.PartitionAt(index, b.partitions())
	others := filter(without(nodes, c.witnesses), func(n *reported) bool { return n.Starts[index] != base.Starts[index] })
	if len(others) == 0 {
		return losses{}
	}
	var diff snapshotDiff = new(meta.Diff)
	settings := newSettingsDiff()
	if index == b.partitions() {
		diff = settings
	}
	var baseLimits meta.LimitRows
	baseErr := readSnapshot(ctx, c.same, p, func(chunk *metapb.Chunk) error {
		diff.AddBase(chunk)
		if index < b.partitions() {
			baseLimits.Add(chunk)
		}
		return nil
	})

	var l losses
	for _, same := range bySnapshot(others, index) {
		var names []string
		var limits meta.LimitRows
		err := baseErr
		if err == nil {
			err = readSnapshot(ctx, same, p, func(chunk *metapb.Chunk) error {
				names = append(names, diff.MissingFromBase(chunk)...)
				if index < b.partitions() {
					limits.Add(chunk)
				}
				if len(names) > maxLosses || limits.Len() > baseLimits.Len()+maxLosses {
					return errors.New("too many differ")
				}
				return nil
			})
		}
		if err != nil {
			l.changes = append(l.changes, fmt.Sprintf("changes in %s that %s has. It could not be compared with %s: %v",
				state.PartitionName(p), ids(same), base.ID, err))
		} else {
			lacked, differing := baseLimits.Compare(&limits)
			names = append(names, lists.Map(lacked, limitsName)...)
			for _, ns := range differing { // These may just be older, so they make no rival.
				l.changes = append(l.changes, fmt.Sprintf("%s as %s has them", limitsName(ns), ids(same)))
			}
		}
		for _, name := range names {
			l.changes = append(l.changes, changeOf(name))
		}
		if len(names) > 0 || err != nil {
			l.rivals = append(l.rivals, same...)
		}
	}
	l.changes = sortedSet(l.changes)
	l.revocations = settings.revocations()
	l.logouts = settings.logouts.repetitions()
	return l
}

func changeOf(name string) string { return "a change of " + name }

func limitsName(namespace string) string { return "the limits of the namespace " + namespace }

// shortage has the versions in a snapshot that lack shards.
type shortage struct {
	shardless []string            // secrets with a version of which fewer than k holders have a shard
	fewShards map[string]dsv.Path // those versions, by share set
	allListed bool                // all nodes have listed their shards
	unsure    []string            // what is lost if one holder lies, and what could not be counted
}

// countShards asks nodes for their shards of the versions in c. It does so only if c comes from a backup, or if some
// nodes have taken another way than c: a node drops a staged shard once its log has gone on without the write.
func (b *rebuild) countShards(ctx context.Context, c candidate, nodes []*reported, conf meta.Config, index int) shortage {
	k, p := b.quorum().K, dsv.Partition(index)
	if index == b.partitions() || countHolders(nodes, conf, index) < k {
		return shortage{}
	}
	restored := c.same[0].Restored
	if !restored && len(without(nodes, c.witnesses)) == 0 {
		return shortage{}
	}

	s := shortage{fewShards: map[string]dsv.Path{}}
	var kept meta.RetainedVersions
	if err := readSnapshot(ctx, c.same, p, kept.Add); err != nil {
		s.unsure = append(s.unsure,
			fmt.Sprintf("versions in %s, whose shards could not be counted: %v", state.PartitionName(p), err))
	}
	haveShard, allListed := b.listShards(ctx, nodes, p, &kept)
	anySpare := countHolders(nodes, conf, index) > k
	for set, path := range kept.Sets {
		shards := countHolders(haveShard[set], conf, index)
		trustedShards := countHolders(filter(haveShard[set], b.trusts), conf, index)
		needsEveryClaim := shards == k && anySpare && trustedShards < k
		switch {
		case shards < k:
			s.shardless = append(s.shardless, path.String())
			s.fewShards[set] = path
		case needsEveryClaim && !restored: // A restore can be repeated.
			s.unsure = append(s.unsure, fmt.Sprintf("a version of %s, if one of %s reports falsely: no other node has a shard of it",
				path, ids(haveShard[set])))
		}
	}
	s.shardless, s.unsure, s.allListed = sortedSet(s.shardless), sortedSet(s.unsure), allListed
	return s
}

// listShards returns, for each share set in kept, the nodes that claim to have a shard of it.
func (b *rebuild) listShards(
	ctx context.Context, nodes []*reported, p dsv.Partition, kept *meta.RetainedVersions,
) (haveShard map[string][]*reported, allListed bool) {
	haveShard, allListed = map[string][]*reported{}, true
	for _, n := range nodes {
		add := func(chunk *metapb.Chunk) error {
			for _, row := range chunk.GetRows() {
				set := string(row.GetKey())
				if kept.Sets[set] != (dsv.Path{}) && !slices.Contains(haveShard[set], n) {
					haveShard[set] = append(haveShard[set], n)
				}
			}
			return nil
		}
		err := n.withinBudget(ctx, func(ctx context.Context) error { return n.source.Rows(ctx, recovery.Shards, p, add) })
		if err != nil {
			allListed = false
			b.printf("%s  did not report its shards of %s: %v", n.ID, state.PartitionName(p), err)
		}
	}
	return haveShard, allListed
}

// settingsDiff is the snapshotDiff of the control topic.
type settingsDiff struct {
	keys      map[string]bool   // of the base's rows
	revisions map[string]uint64 // of the base's roles, issuers and bindings, by type and id
	// live has the base's tokens, roles, issuers and bindings, and for each whether another snapshot has revoked it.
	live    map[settingID]bool
	logouts logoutsDiff
}

type settingID struct{ kind, id string }

func newSettingsDiff() settingsDiff {
	return settingsDiff{keys: map[string]bool{}, revisions: map[string]uint64{}, live: map[settingID]bool{}, logouts: newLogoutsDiff()}
}

// settingOf returns the setting in a row, and whether the row is its tombstone. Other rows have the zero id.
func settingOf(row *metapb.Row) (_ settingID, revoked bool) {
	if item, ok := control.ReadPolicyRow(row); ok {
		return settingID{item.Type, item.ID}, item.Deleted
	}
	if id, ok := control.ActiveTokenID(row.GetKey()); ok {
		return settingID{auth.TokenType, id}, false
	}
	if id, ok := control.RevokedTokenID(row.GetKey()); ok {
		return settingID{auth.TokenType, id}, true
	}
	return settingID{}, false
}

// revocations returns the settings that revoke what is valid in the base, and what a compared snapshot has revoked.
func (d settingsDiff) revocations() (list []*auth.Setting) {
	for s, revoked := range d.live {
		if revoked {
			list = append(list, auth.Deletion(s.kind, s.id))
		}
	}
	slices.SortFunc(list, func(a, b *auth.Setting) int { return strings.Compare(a.Type+a.Id, b.Type+b.Id) })
	return list
}

// revisionOf counts a deletion as later than every update.
func revisionOf(item control.PolicyRow) uint64 {
	if item.Deleted {
		return math.MaxUint64
	}
	return item.Item.GetRevision()
}

func (d settingsDiff) AddBase(chunk *metapb.Chunk) {
	for _, row := range chunk.GetRows() {
		d.keys[string(row.GetKey())] = true
		d.logouts.base(row)
		if s, revoked := settingOf(row); !revoked && auth.IsID(s.id) {
			d.live[s] = false
		}
		if item, ok := control.ReadPolicyRow(row); ok {
			d.revisions[item.Type+item.ID] = revisionOf(item)
		}
	}
}

// MissingFromBase names the settings whose last change the base lacks. What the base has revoked or deleted is no loss.
func (d settingsDiff) MissingFromBase(chunk *metapb.Chunk) (names []string) {
	for _, row := range chunk.GetRows() {
		s, revoked := settingOf(row)
		if _, live := d.live[s]; live && revoked {
			d.live[s] = true
		}
		if item, ok := control.ReadPolicyRow(row); ok && revisionOf(item) > d.revisions[item.Type+item.ID] {
			names = append(names, fmt.Sprintf("the setting %.40q", item.Type+" "+item.ID))
		}
		if name, lacked := d.logouts.lacks(row); lacked {
			names = append(names, name)
		}
		id, ok := control.ActiveTokenID(row.GetKey())
		if !ok {
			id, ok = control.RevokedTokenID(row.GetKey())
		}
		if ok && !d.keys[string(row.GetKey())] && !d.keys[string(control.RevokedTokenKey(id))] {
			names = append(names, fmt.Sprintf("the token %.40q", id))
		}
	}
	return names
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
