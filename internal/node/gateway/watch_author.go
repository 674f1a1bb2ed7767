package gateway

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/history"
)

// causeOf returns the change that a watch reports for a secret, with its author. It returns zero if the history does not
// say who made that change, as for labels, limits and an expiry: the author of an earlier one must not get the blame.
func (h *historyScan) causeOf(changed meta.Listed) (cause dsv.LastChange, _ error) {
	hasExpired := !changed.Live && changed.Expires != 0
	if hasExpired {
		return cause, nil
	}
	change, err := h.newestChange(dsv.Path{NS: h.ns, Key: changed.Key})
	if err != nil || change.Author == "" {
		return cause, err
	}
	name, err := h.cachedAuthorName(change.Author)
	return dsv.LastChange{At: change.At, Action: change.Action, Author: change.Author, AuthorName: name}, err
}

// newestChange returns what the last operation on a name has added to its history, or zero if it has added nothing.
func (h *historyScan) newestChange(path dsv.Path) (none history.Change, _ error) {
	row, _, err := meta.LookupSecret(h.tx, h.partition, path)
	if err != nil {
		return none, err
	}
	lastTwo, err := meta.HistoryAfter(h.tx, h.partition, path, max(row.GetLastVersion(), 2)-2, h.charge())
	if err != nil {
		return none, err
	}
	addedVersion := len(lastTwo) > 0 && lastTwo[len(lastTwo)-1].CommittedOffset == row.GetChangedOffset()
	if addedVersion { // This common case needs no older version, however many there are.
		last := history.Last(h.describe(lastTwo))
		return history.Change{KeyChange: dsv.KeyChange{Action: last.Action}, At: last.At, Author: last.Author}, nil
	}

	since := time.UnixMicro(max(row.GetBoundaryUs(), row.GetLastSetUs()))
	changes, err := h.changes(path, row, since)
	changes = slices.DeleteFunc(changes, func(c history.Change) bool {
		isWrite := c.Action == dsv.ActionCreated || c.Action == dsv.ActionUpdated
		return isWrite || c.At.Before(since)
	})
	if err != nil || len(changes) == 0 {
		return none, err
	}
	return slices.MaxFunc(changes, func(a, b history.Change) int { return a.At.Compare(b.At.Time) }), nil
}
