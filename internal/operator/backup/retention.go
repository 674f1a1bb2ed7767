package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/recovery"
)

// retain deletes what has expired, and returns what is wrong with the place. set is recovery.Advice.Set. It fails if the
// place would lose the audit log.
func (j *job) retain(ctx context.Context, set time.Time, keep time.Duration) (recovery.Leftover, error) {
	archived, err := j.prune(ctx, set, keep)
	var leftover recovery.Leftover
	if b, isBucket := j.storage.(bucket); isBucket {
		leftover = b.missingRule(ctx, dirOf(j.Out), j.entries, keep, len(archived) > 0)
	}
	if leftover != "" && len(archived) > 0 {
		j.Note("expired, but archived and so not deleted: %s. To remove such files, see dsvctl status", strings.Join(archived, ", "))
	}
	if err != nil {
		leftover = cmp.Or(leftover, recovery.Undeletable)
	}
	if leftover == recovery.AuditAges {
		err = errors.Join(err, fmt.Errorf("%s would lose older parts of the audit log: %s", j.Out, leftover.Remedy()))
	}
	return leftover, err
}

// prune deletes what has expired, and returns the archived files, of which nothing tells whose they are. Ages count from
// set and not from the present, so neither failing sets nor a clock that jumps can make the last good backups expire.
func (j *job) prune(ctx context.Context, set time.Time, keep time.Duration) (archived []string, _ error) {
	if keep == 0 || set.IsZero() {
		return nil, nil
	}
	if set.After(time.Now()) {
		set = time.Now()
	}
	var errs []error
	expired := j.expired(set.Add(-max(keep, bundle.MinKeep)))
	for _, e := range expired {
		switch err := j.removeUnlessForeign(ctx, e.file); {
		case isArchived(err):
			archived = append(archived, e.file)
		case err != nil:
			errs = append(errs, fmt.Errorf("the old backup %s cannot be deleted: %w", e.file, err))
		}
	}
	if len(expired) > len(archived)+len(errs) {
		errs = append(errs, j.pruneSegments(ctx))
	}
	return archived, errors.Join(append(errs, j.removeAbandoned())...)
}

// expired returns the backups from before cutoff, except the newest one and those that others build on. They come
// newest first, so that an interruption leaves no backup without its base.
func (j *job) expired(cutoff time.Time) []entry {
	var expired []entry
	needed := map[string]bool{}
	for i, e := range slices.Backward(j.entries) {
		if i == len(j.entries)-1 || !e.time.Before(cutoff) || needed[e.file] {
			needed[e.base] = true
		} else {
			expired = append(expired, e)
		}
	}
	return expired
}

// removeUnlessForeign deletes a backup of the job's node, or a file that is too damaged to be anybody's backup.
func (j *job) removeUnlessForeign(ctx context.Context, file string) error {
	f, err := j.open(ctx, file)
	if err != nil {
		return err
	}
	content := &watchedReader{Reader: f}
	r, err := recovery.NewReader(content)
	_ = f.Close()
	if content.hasFailed || err == nil && !j.owns(r) {
		return err
	}
	if err := j.remove(ctx, file); err != nil {
		return err
	}
	j.Note("deleted %s", file)
	return nil
}

// removeAbandoned deletes what killed commands have left in a directory.
func (j *job) removeAbandoned() error {
	if _, ok := j.storage.(directory); !ok {
		return nil
	}
	var errs []error
	for file := range j.files {
		if !strings.HasPrefix(path.Base(file), pendingPrefix) {
			continue
		}
		if info, err := os.Lstat(file); err == nil && info.Mode().IsRegular() && time.Since(info.ModTime()) > bundle.MinKeep {
			errs = append(errs, os.Remove(file))
		}
	}
	return errors.Join(errs...)
}
