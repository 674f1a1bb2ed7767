package gateway

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// absenceExplainer explains to one caller what became of the secrets that once had a name.
type absenceExplainer struct {
	db         *replica.Database
	partitions *replica.Partitions
	session    *Session
}

// visibleName returns a name as text, or "" if the caller may not know of it.
func (w absenceExplainer) visibleName(path dsv.Path) string {
	allows := func(verb auth.Verb) bool { return w.session.Can(OnSecret(verb, path)) }
	if path.NS.IsZero() || !slices.ContainsFunc([]auth.Verb{auth.Read, auth.List, auth.History}, allows) {
		return ""
	}
	return path.String()
}

// explain adds to notFound the reason why a name had no value at a time, or has none now if at is zero. The reason is
// only an aid, so notFound is returned unchanged if the reason cannot be read.
func (w absenceExplainer) explain(tx store.Txn, notFound error, path dsv.Path, at time.Time) error {
	tracker := meta.NewTracker(w.partitions.Count())
	var absence meta.Absence
	var err error
	if at.IsZero() {
		absence, err = tracker.Absence(tx, path)
	} else {
		absence, err = tracker.AbsenceAt(tx, path, at.UnixMicro())
	}
	if err != nil {
		return notFound
	}
	return request.WithGone(notFound, absence.Gone, w.visibleName(absence.To))
}

// notFound returns the answer of a lookup that has found nothing under a name.
func (w absenceExplainer) notFound(tx store.Txn, path dsv.Path) error {
	return w.explain(tx, errNotFound, path, time.Time{})
}

// explainRejection is explain for any error of a write.
func (w absenceExplainer) explainRejection(write *request.Write, err error) error {
	if path, missing := write.MissingSecret(err); missing {
		_ = w.db.View(func(tx store.Txn) error {
			err = w.explain(tx, err, path, time.Time{})
			return nil
		})
	}
	return err
}

// movesFrom returns the current names of the secrets that have moved away from the listed names.
func (w absenceExplainer) movesFrom(tx store.Txn, ns dsv.Namespace, names []meta.Listed) (moves []dsv.Move, _ error) {
	for _, name := range names {
		if !name.Moved {
			continue
		}
		tracker := meta.NewTracker(w.partitions.Count())
		outgoing, err := tracker.OutgoingMoves(tx, dsv.Path{NS: ns, Key: name.Key})
		if err != nil {
			return nil, err
		}
		for _, move := range outgoing.Moves {
			now, purged, err := tracker.Follow(tx, move.Destination())
			if err != nil {
				return nil, err
			}
			if to := w.visibleName(now.Path); to != "" && !purged {
				moves = append(moves, dsv.Move{Key: name.Key.String(), To: to})
			}
		}
	}
	return slices.Compact(moves), nil
}
