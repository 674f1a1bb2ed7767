package extract

import (
	"bytes"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// secret is one secret as one snapshot has it.
type secret struct {
	path      dsv.Path
	partition dsv.Partition
	differs   bool // in the backups
	labels    dsv.Labels
	versions  []*version // the oldest first
	current   *version   // nil if it was deleted, had expired, or was destroyed before or between the backups

	change string // what a newer backup knows of its last version, and the snapshot does not; "" if nothing
	purged bool   // between the backups, so that the numbers of its versions are used again
}

// The states of a version beside dsv.VersionCurrent, dsv.VersionPast and dsv.VersionDestroyed.
const (
	stateDeleted = "deleted"
	stateExpired = "expired"
)

// outcome is what the newer backups say of a version.
type outcome uint8

const (
	unchanged      outcome = iota
	trimmedLater           // by max_versions, or by a move
	destroyedLater         // explicitly, and not by max_versions
	contradicted           // another value has its number
)

// version is one version of a secret.
type version struct {
	*content
	number     uint64 // as callers know it
	state      string
	live       bool // even if it has expired
	validFrom  int64
	properties carried.Properties
	outcome    outcome
	movedTo    dsv.Path // between the backups
	witness    *source  // whose backup contradicts it
}

func (v *version) moved() bool { return v.movedTo != dsv.Path{} }

// read fills a secret from a snapshot. If the backups differ in it, it reads the newer ones too.
func (c *catalog) read(sec *secret, snap *snapshot) error {
	history, err := meta.History(&snap.base.metadata, sec.partition, sec.path, nil)
	if err == nil {
		sec.labels, err = meta.LookupLabels(&snap.base.metadata, sec.partition, sec.path)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", snap.base.File, err)
	}
	sec.versions = lists.Map(history, snap.versionOf)
	for _, src := range snap.newer {
		if !sec.differs {
			break
		}
		if err := sec.compare(history, src); err != nil {
			return fmt.Errorf("%s: %w", src.File, err)
		}
	}
	if move, arrived := c.destroys.IncompleteMoveTo(sec.path, snap.offset); arrived {
		sec.change = fmt.Sprintf("was moved here between the backups, so ask for %s", move.From)
	}
	for i, v := range sec.versions {
		if v.moved() {
			sec.change = fmt.Sprintf("was moved to %s between the backups", v.movedTo)
		}
		v.content = new(content)
		if v.state != dsv.VersionDestroyed && v.outcome != contradicted {
			v.content = c.contentOf(history[i])
		}
		if v.state == dsv.VersionCurrent && v.outcome != destroyedLater {
			sec.current = v
		}
	}
	return nil
}

// versionOf returns a version of the snapshot, without its content.
func (s *snapshot) versionOf(stored meta.Version) *version {
	v := &version{
		number:     stored.PublicNumber(),
		state:      stateOf(stored, s.base.Time.UnixMicro()),
		live:       stored.Live(),
		properties: propertiesOf(stored),
	}
	if len(stored.Intervals) > 0 {
		v.validFrom = stored.Intervals[0].From
	}
	e, ended := s.ended[string(stored.ShareSet.AppendBinary(nil))]
	v.movedTo = e.MovedTo
	switch {
	case ended && e.ExplicitlyDestroyed:
		v.outcome = destroyedLater
	case ended:
		v.outcome = trimmedLater
	}
	return v
}

func propertiesOf(v meta.Version) carried.Properties {
	return carried.Properties{JSON: v.JSON, Expires: dsv.TimeOf(v.Expires), Due: dsv.TimeOf(v.Due)}
}

func stateOf(v meta.Version, now int64) string {
	switch {
	case v.Destroyed:
		return dsv.VersionDestroyed
	case v.Deleted != nil, v.Last && !v.Live():
		return stateDeleted
	case !v.Last:
		return dsv.VersionPast
	case meta.Expired(v.Expires, now):
		return stateExpired
	}
	return dsv.VersionCurrent
}

// compare notes what a newer backup knows of the secret, unless an even newer one has told that already. history is
// what the snapshot has.
func (sec *secret) compare(history []meta.Version, newer *source) error {
	for i, v := range history {
		later, found, err := meta.LookupVersion(&newer.metadata, sec.partition, sec.path, v.Number)
		if err != nil {
			return err
		}
		if !v.Destroyed && (!found || later.ShareSet != v.ShareSet) {
			sec.versions[i].outcome = contradicted
			sec.versions[i].witness = newer
		}
		sec.purged = sec.purged || found && later.PublicNumber() != v.PublicNumber()
	}
	if sec.change != "" {
		return nil
	}
	later, err := meta.History(&newer.metadata, sec.partition, sec.path, nil)
	if err != nil {
		return err
	}
	if change := changeOf(history, later); change != "" {
		sec.change = fmt.Sprintf("%s, as the backup of %s shows", change, newer.Node)
	}
	return nil
}

// changeOf says how a read of the secret changes from one history to a later one, or returns "".
func changeOf(history, later []meta.Version) string {
	switch {
	case len(later) == 0 && len(history) == 0:
		return ""
	case len(later) == 0:
		return "was purged between the backups"
	case len(history) == 0:
		return "was created between the backups"
	}
	was, is := history[len(history)-1], later[len(later)-1]
	readable := func(v meta.Version) bool { return v.Live() && v.Deleted == nil && !v.Destroyed }
	switch {
	case is.Number != was.Number:
		return fmt.Sprintf("got version %d between the backups", is.PublicNumber())
	case is.Destroyed && !was.Destroyed:
		return "was destroyed between the backups"
	case readable(was) && !readable(is):
		return "was deleted between the backups"
	case !readable(was) && readable(is):
		return "was undeleted between the backups"
	}
	return ""
}

func (sec *secret) export(v *version) Secret {
	return Secret{
		Path:       sec.path,
		Version:    v.number,
		Value:      dsv.SecretOf(bytes.Clone(v.value.Reveal())),
		Properties: v.properties,
		Labels:     sec.labels,
	}
}
