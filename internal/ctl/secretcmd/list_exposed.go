package secretcmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/leaks"
)

func (o *listOptions) filtersExposed() bool { return o.compromised || !o.writtenBefore.IsZero() }

// onlyExposed applies --stolen and --written-before to a list. If it cannot verify some secrets, it names them, and
// returns exit code 6 together with the list.
func (o *listOptions) onlyExposed(ctx context.Context, a *cmdutil.App, c *client.Client, names []dsv.Name) ([]dsv.Name, error) {
	if !o.filtersExposed() {
		return names, nil
	}
	pathOf := func(n dsv.Name) dsv.Path {
		path, _ := dsv.ParsePath(cmp.Or(n.Namespace, a.Settings.Namespace), n.Key) // The list has checked its names.
		return path
	}
	reader := leaks.Reader{Client: c}
	var unverified []leaks.Unread
	keep := func(exposure leaks.Exposure, isMarked func(dsv.Name) bool) error {
		found, doubted, err := reader.StillExposed(ctx, lists.Map(names, pathOf), exposure)
		names = slices.DeleteFunc(names, func(n dsv.Name) bool { return !found[pathOf(n)] && !isMarked(n) })
		unverified = append(unverified, doubted...)
		return err
	}
	if o.compromised { // The mark in the list needs no right to the history.
		if err := keep(leaks.ByCompromise(), func(n dsv.Name) bool { return n.Stolen }); err != nil {
			return nil, err
		}
		for i := range names {
			names[i].Stolen = true
		}
	}
	if !o.writtenBefore.IsZero() {
		if err := keep(leaks.WrittenBefore(o.writtenBefore.Time), func(dsv.Name) bool { return false }); err != nil {
			return nil, err
		}
	}

	a.Note("note: this compares only with the remaining versions of the searched secrets. " +
		"It misses a value that was copied from elsewhere, or from a purged secret with another name")
	incomplete := leaks.WarnOfUnread(a.Note, reader.Unread)
	if reader.NoHistory {
		a.Note("WARNING: this token lacks the history right on some secrets, so the list may miss their exposed values")
		incomplete = exit.Error(exit.Degraded)
	}
	for _, doubt := range unverified {
		a.Note("WARNING: cannot tell whether %s is safe: %s", doubt.Name, doubt.Reason)
		incomplete = exit.Error(exit.Degraded)
	}
	return names, incomplete
}
