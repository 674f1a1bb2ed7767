package rotate

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// maxCompared is with how many earlier versions a value is compared, to find the one that it restores.
const maxCompared = 32

// inspectRandom returns since when a random secret has its value, which neither an undelete nor a rollback changes.
// It refuses a value with a structure. It reads values only if no worker has drawn the present one.
func (j *job) inspectRandom(ctx context.Context, secret current) (time.Time, error) {
	since := secret.ValidFrom.Time
	early := j.dueDate(since).Sub(secret.Due.Time)
	isOnSchedule := early.Abs() <= min(dueTolerance, j.Every/10)
	switch {
	case j.Check && !isOnSchedule && !secret.Due.IsZero() && early > 0: // A monitor reads no value.
		return since.Add(-early), nil
	case j.Check, isOnSchedule && !j.Now && time.Until(since.Add(j.Every)) > dueTolerance:
		return since, nil
	}
	history, err := j.client.History(ctx, j.Secret, nil)
	if err != nil {
		return since, err
	}
	all := upTo(history, secret.Version)
	switch {
	case len(all) == 0: // It was purged meanwhile, so no write will succeed.
		return since, nil
	case j.endsWithDrawn(all):
		return firstValid(all[len(all)-1]), nil
	}
	found, err := j.client.Get(ctx, j.Secret, &dsv.ReadOptions{Version: secret.Version})
	defer found.Value.Wipe()
	if err != nil {
		return since, err
	}
	if err := j.Shape.refuseStructure(found.Value); err != nil {
		return since, err
	}
	origin, err := j.originOf(ctx, all, found.Value)
	if j.wasReplacedTwice(all, origin.Version) {
		j.warn("somebody has written back the value of version %d, which rotation had ended. "+
			"Unless that was meant, replace it with dsvctl rotate --now", origin.Version)
	}
	return firstValid(origin), err
}

// wasReplacedTwice reports whether workers have drawn two values after a version. The second one has ended it.
func (e *Entry) wasReplacedTwice(all []dsv.Version, version uint64) bool {
	drawn := 0
	for i := 0; i < len(all) && drawn < 2; i++ {
		if all[i].Version > version && e.endsWithDrawn(all[:i+1]) {
			drawn++
		}
	}
	return drawn == 2
}

// upTo returns the versions of a history that end with last.
func upTo(history dsv.History, last uint64) []dsv.Version {
	return slices.DeleteFunc(slices.Clone(history.Versions), func(v dsv.Version) bool { return v.Version > last || len(v.Intervals) == 0 })
}

func firstValid(v dsv.Version) time.Time { return v.Intervals[0].From.Time }

// endsWithDrawn reports whether the last of some versions has the due date that publish gives. That goes by the worker's
// clock, whereas a rollback repeats an earlier date, and keepDueDate counts from the very instant of a version.
func (e *Entry) endsWithDrawn(all []dsv.Version) bool {
	last := all[len(all)-1]
	explainsDate := func(v dsv.Version) bool {
		return last.Due.UnixMicro() == e.dueDate(firstValid(v)).UnixMicro() || v.Version < last.Version && v.Due.Equal(last.Due.Time)
	}
	return last.Due.Sub(e.dueDate(firstValid(last))).Abs() <= dueTolerance && !slices.ContainsFunc(all, explainsDate)
}

// originOf returns the first version with the value of the last one. Where it compares no values, the due date tells.
func (j *job) originOf(ctx context.Context, all []dsv.Version, value dsv.Secret) (dsv.Version, error) {
	last := all[len(all)-1]
	for _, v := range all[:len(all)-1] {
		if !v.Due.IsZero() && v.Due.Equal(last.Due.Time) {
			return v, nil
		}
		if v.PaddedSize != last.PaddedSize || v.State == dsv.VersionDestroyed || v.Version+maxCompared < last.Version {
			continue
		}
		found, err := j.client.Get(ctx, j.Secret, &dsv.ReadOptions{Version: v.Version})
		isSame := err == nil && found.Value.Equal(value)
		found.Value.Wipe()
		if isSame || err != nil && !isAbsent(err) {
			return v, err
		}
	}
	return last, nil
}

// inspectorOf returns the worker that has read a version of a random secret only to replace it, or "".
func (j *job) inspectorOf(ctx context.Context, version uint64) string {
	history, _ := j.client.History(ctx, j.Secret, nil) // Without this answer, that worker is named as a reader.
	all := upTo(history, version+1)
	if len(all) < 2 || j.endsWithDrawn(all[:len(all)-1]) {
		return ""
	}
	return all[len(all)-1].Author
}
