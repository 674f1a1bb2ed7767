package rotate

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// dueTolerance is how far a due date may differ from the schedule before a run corrects it.
const dueTolerance = time.Minute

// currentVersion is the last version of a rotated secret. Its Version is 0 if there has never been one.
type currentVersion struct {
	dsv.Found
	isLive bool
}

func isAbsent(err error) bool {
	return dsv.KindOf(err) == dsv.KindNotFound || dsv.KindOf(err) == dsv.KindGone
}

func ifVersion(version uint64) *client.WriteOptions { return &client.WriteOptions{IfVersion: &version} }

// currentOf converts the results of a read.
// It distinguishes a secret that was deleted or moved from one that has never existed.
func (j *job) currentOf(ctx context.Context, found dsv.Found, err error) (currentVersion, error) {
	if !isAbsent(err) {
		found.Value = dsv.Secret{}
		j.result.Version = found.Version
		return currentVersion{found, true}, err
	}
	history, err := j.client.History(ctx, j.Secret, nil)
	if e := dsv.AsError(err); e != nil && e.Gone == dsv.GoneMoved {
		return currentVersion{}, failAs(Stuck, "it %s: change its name in the file, or put a value under this name", e.Gone.Phrase(e.MovedTo))
	}
	if isAbsent(err) || len(history.Versions) == 0 && err == nil {
		return currentVersion{}, nil
	}
	if err != nil {
		return currentVersion{}, err
	}
	return currentVersion{Found: dsv.Found{Version: history.Versions[len(history.Versions)-1].Version, Position: history.Position}}, nil
}

// writtenAt returns when a version first became current.
func (j *job) writtenAt(ctx context.Context, version uint64) (time.Time, error) {
	history, err := j.client.History(ctx, j.Secret, nil)
	if err != nil {
		return time.Time{}, err
	}
	for _, v := range history.Versions {
		if v.Version >= version && len(v.Intervals) > 0 {
			return v.Intervals[0].From.Time, nil
		}
	}
	return time.Time{}, fmt.Errorf("its history has no version %d: run dsvctl rotate init", version)
}

// refuseTTL fails if a limit would let the secret or its rotation record expire.
// A worker that stops would then cause an outage.
func (j *job) refuseTTL(ctx context.Context) error {
	for _, p := range []dsv.Path{j.Secret, j.Record} {
		if p.NS.IsZero() {
			continue
		}
		limits, err := j.limitsOf(ctx, p)
		if err != nil {
			return err
		}
		if limits.TTLSeconds > 0 {
			return fmt.Errorf("a TTL limit would let %s expire if rotation stops: remove it by giving --ttl 0 to dsvctl secret limits or dsvctl ns limits", p)
		}
	}
	return nil
}

// refuseOneVersion fails if a new random value would destroy the one before, which servers must still accept.
func (j *job) refuseOneVersion(ctx context.Context) error {
	limits, err := j.limitsOf(ctx, j.Secret)
	if limits.MaxVersions == 1 && !limits.NoDestroy {
		return fmt.Errorf("a limit of one version would destroy the previous value immediately: run dsvctl secret limits %s --max-versions 2", j.Secret)
	}
	return err
}

// limitsOf returns the effective limits of a secret, which need not exist.
func (j *job) limitsOf(ctx context.Context, p dsv.Path) (dsv.Limits, error) {
	own, err := j.client.Metadata(ctx, p, nil)
	if !isAbsent(err) {
		return own.Effective, err
	}
	inherited, err := j.client.Limits(ctx, p.NS, nil)
	return inherited.Effective, err
}

// publish writes the version after last, unless another worker has done so.
func (j *job) publish(ctx context.Context, last currentVersion, value dsv.Secret, isJSON bool) error {
	defer value.Wipe()
	o := ifVersion(0)
	if last.isLive {
		o = ifVersion(last.Version)
	}
	o.Force = true
	o.JSON = isJSON
	o.IfLastVersion = &last.Version
	o.Due = j.dueDate(time.Now())
	o.Metadata = &dsv.MetadataChange{Labels: j.labels()}
	written, err := j.client.Put(ctx, j.Secret, value, preflight.IfUnchanged(last.Position, *o))
	if err != nil {
		return err
	}
	j.result.State = Rotated
	j.result.Version = written.Version
	j.result.Next = dsv.Time{Time: written.ValidFrom.Add(j.Every)}
	return nil
}

// updateDueDate corrects a secret's due date to that of its schedule, after an upgrade, an edit or a change of the file.
func (j *job) updateDueDate(ctx context.Context, secret currentVersion, published time.Time) {
	due := j.dueDate(published)
	isRight := secret.Due.Sub(due).Abs() <= dueTolerance
	if isRight || j.changesNothing() {
		return
	}
	change := dsv.MetadataChange{Due: &dsv.Time{Time: due}, Labels: j.labels()}
	_, err := j.client.SetMetadata(ctx, j.Secret, change, preflight.IfUnchanged(secret.Position, *ifVersion(secret.Version)))
	hasChanged := dsv.KindOf(err) == dsv.KindPrecondition || isAbsent(err) // A newer version brings its own date.
	if err != nil && !hasChanged {
		j.warn("its due date is not set: %v", err)
	}
}
