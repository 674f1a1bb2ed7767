package control

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// ConfigType is the type of the change that a CONFIG makes.
const ConfigType = "config"

// changes are never deleted, like the records of the control topic. Only a signed record that has an effect adds one.
var changes = &kind[*metapb.AccessChange]{Type: newType("change", (*metapb.AccessChange).GetId), part: 'H'}

// changeID sorts changes in the order of the log. A CONFIG has the place 0 in its epoch, because one that a rebuilt
// log has lost has no true offset.
func changeID(epoch uint64, place int64) string { return fmt.Sprintf("%016x%016x", epoch, place) }

// rowKeyOf returns the key of the row that a valid setting creates, replaces or removes.
func rowKeyOf(s *metapb.Setting) []byte {
	if k := itemKindOf(s.GetType()); k != nil {
		return k.Key(s.GetId())
	}
	if s.GetType() == auth.LogoutType {
		return logouts.Key(s.GetId())
	}
	return activeTokens.Key(s.GetId())
}

// changeOf returns a change with the fields that depend only on its setting.
func changeOf(s *metapb.Setting) *metapb.AccessChange {
	c := &metapb.AccessChange{Type: s.GetType(), Item: s.GetId(), By: authorOf(s)}
	if !IsRevocation(s) {
		c.Revision = s.GetRevision()
	}
	return c
}

// ChangeName returns the [NameOf] the change that a setting makes, which is known before the setting has an offset.
func ChangeName(s *metapb.Setting) string { return NameOf(changeOf(s)) }

// NameOf returns the name by which audit records refer to a change.
func NameOf(c *metapb.AccessChange) string {
	return fmt.Sprintf("%s:%s@%d", c.GetType(), c.GetItem(), c.GetRevision())
}

// withHistory returns a function that calls write, and adds what that did to the history.
func withHistory(write func(*step) error, epoch uint64, rec commitlog.Record, setting *metapb.Setting) func(*step) error {
	return func(s *step) (err error) {
		c := changeOf(setting)
		c.Id = changeID(epoch, rec.Offset+1)
		c.Offset = rec.Offset
		c.AtUs = meta.AppendTime(rec.AppendTime)
		if c.Before, err = store.Value(s.tx, rowKeyOf(setting)); err != nil {
			return err
		}
		if err := write(s); err != nil {
			return err
		}
		if c.After, err = store.Value(s.tx, rowKeyOf(setting)); err != nil {
			return err
		}
		return changes.put(s, c)
	}
}

// recordConfig adds a CONFIG that has taken effect to the history.
func (s *step) recordConfig(epoch uint64, offset, at int64, c *metapb.Config) error {
	row, err := store.Value(s.tx, configKey(configsPrefix, epoch-1))
	if err != nil {
		return err
	}
	before := new(metapb.Config)
	if proto.Unmarshal(row, before) != nil {
		return errRow
	}
	return changes.put(s, &metapb.AccessChange{
		Id:       changeID(epoch, 0),
		Offset:   offset,
		AtUs:     at,
		Type:     ConfigType,
		Revision: epoch,
		By:       auth.Operator,
		Before:   before.GetDocument(),
		After:    c.GetDocument(),
	})
}

// History is the history of access. Its rows are settings like all others, so the digest, snapshots and backups have them.
type History struct {
	// Initial has what existed before the first change, each as if it had been created at its last update. It is empty
	// for a cluster that has kept its history from the start.
	Initial []*metapb.AccessChange
	// Changes are in the order of the log. The first is a CONFIG.
	Changes []*metapb.AccessChange
}

// ReadHistory reads the whole history. What existed before it needs no copy: that is the first Before of each item, or
// else the item's present row.
func ReadHistory(tx store.Txn) (h History, err error) {
	err = changes.Each(tx, func(c *metapb.AccessChange) error {
		if c.GetAtUs() == 0 && len(h.Changes) > 0 {
			c.AtUs = h.Changes[len(h.Changes)-1].GetAtUs()
		}
		h.Changes = append(h.Changes, c)
		if c.GetType() != auth.LogoutType {
			h.Initial = append(h.Initial, &metapb.AccessChange{Type: c.GetType(), Item: c.GetItem(), After: c.GetBefore()})
		}
		return nil
	})
	present, presentErr := readPresent(tx)
	if err := errors.Join(err, presentErr); err != nil {
		return History{}, err
	}
	byItem := func(a, b *metapb.AccessChange) int {
		return cmp.Or(cmp.Compare(a.GetType(), b.GetType()), cmp.Compare(a.GetItem(), b.GetItem()))
	}
	h.Initial = append(h.Initial, present...)
	slices.SortStableFunc(h.Initial, byItem)
	h.Initial = slices.CompactFunc(h.Initial, func(a, b *metapb.AccessChange) bool { return byItem(a, b) == 0 })
	h.Initial = slices.DeleteFunc(h.Initial, func(c *metapb.AccessChange) bool { return len(c.GetAfter()) == 0 })
	for _, c := range h.Initial {
		dateInitial(c)
	}
	slices.SortStableFunc(h.Initial, func(a, b *metapb.AccessChange) int { return cmp.Compare(a.GetAtUs(), b.GetAtUs()) })
	return h, nil
}

// readPresent returns the active CONFIG and all tokens, roles, issuers and bindings, each as the After of a change.
func readPresent(tx store.Txn) (present []*metapb.AccessChange, _ error) {
	configs, err := readConfigs(tx, configsPrefix)
	if n := len(configs); n > 0 {
		present = append(present, &metapb.AccessChange{Type: ConfigType, After: configs[n-1].GetDocument()})
	}
	for _, prefix := range [][]byte{activeTokens.Prefix(), roles.Prefix(), issuers.Prefix(), bindings.Prefix()} {
		err = errors.Join(err, store.Scan(tx, prefix, func(row store.Row) error {
			k, id := kindOf(row.Key)
			present = append(present, &metapb.AccessChange{Type: k.Name(), Item: id, After: slices.Clone(row.Value)})
			return nil
		}))
	}
	return present, err
}

// dateInitial gives a change the time and the author that its row names.
func dateInitial(c *metapb.AccessChange) {
	if k := itemKindOf(c.GetType()); k != nil {
		item, _ := k.Decode(c.GetAfter()) // A damaged row fails the digest.
		c.AtUs = item.GetUpdatedUs()
		c.By = item.GetUpdatedBy()
	}
	if c.GetType() == auth.TokenType {
		token, _ := activeTokens.Decode(c.GetAfter())
		c.AtUs = token.GetCreatedUs()
		c.By = token.GetCreatedBy()
	}
}

// Sum returns a hash of the initial state, the first count changes, and those that follow them before the time until.
// So a member that has applied newer changes gets the same hash as the node that asks, unless that has left some out.
func (h History) Sum(count uint64, until int64) []byte {
	n := int(min(count, uint64(len(h.Changes))))
	for n < len(h.Changes) && h.Changes[n].GetAtUs() < until {
		n++
	}
	sum := sha256.New()
	for _, c := range slices.Concat(h.Initial, h.Changes[:n]) {
		row, _ := deterministic.Marshal(c) // It was decoded from the same fields.
		sum.Write(binary.BigEndian.AppendUint64(nil, uint64(len(row))))
		sum.Write(row)
	}
	return sum.Sum(nil)
}
