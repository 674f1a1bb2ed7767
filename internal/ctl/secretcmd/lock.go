package secretcmd

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

const lockHelp = `--no-destroy locks the namespace and all below it against accidents: no secret is
purged or moved away, and no version is destroyed, not even by --max-versions.
Secrets can still be deleted, and still expire. To lock or unlock, you need the
destroy right on the whole namespace.

A namespace without any secret may be a typo, so a change of its limits needs a
confirmation or --yes.`

// confirmLimits asks before a change of limits that may be a slip: one on a namespace without secrets, or one after
// which writes destroy versions that exist. p has no key if the limits are those of a namespace.
func confirmLimits(ctx context.Context, q cmdutil.Question, c *client.Client, p dsv.Path, change dsv.LimitsChange) error {
	if q.IsWaived() || change == (dsv.LimitsChange{}) {
		return nil
	}
	name, cluster := p.String(), q.App.ClusterName()
	if p.Key.IsZero() {
		name = p.NS.String()
		found, err := migrate.Namespaces(ctx, c, dsv.ListOptions{Prefix: name, Deleted: true})
		if err != nil && dsv.KindOf(err) != dsv.KindDenied {
			return err
		}
		if len(found) == 0 {
			return q.Ask(name, "this token finds no secret in or below %s in %s, so check the name. To change its limits anyway", name, cluster)
		}
	}
	switch versions, err := transfer.CountAtStake(ctx, c, p, change, q.App.Note); {
	case dsv.KindOf(err) == dsv.KindDenied:
		return q.Ask(name, "later writes to %s in %s may destroy versions, which this token cannot count without the list and history rights", name, cluster)
	case err != nil:
		return err
	case versions > 0:
		return q.Ask(name, "the next writes to %s in %s will then destroy %s, which cannot be undone", name, cluster, output.Pluralize(versions, "version"))
	case change.MaxVersions != nil && *change.MaxVersions > 0 && q.IsTyped():
		kept := output.Pluralize(int(*change.MaxVersions), "version")
		return q.Ask(name, "later writes to %s in %s may keep only %s, and destroy the older ones", name, cluster, kept)
	}
	return nil
}

// noteTrimming says what a new limit on versions lets every writer do.
func noteTrimming(note output.NoteFunc, change dsv.LimitsChange, effective dsv.Limits) {
	if change.MaxVersions != nil && effective.MaxVersions > 0 && !effective.NoDestroy {
		note("note: writes now destroy old versions, even if their token lacks the destroy right. dsvctl ns limits --no-destroy suspends that")
	}
}
