package secretcmd

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/lookup"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/prompt"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/transfer"
)

const lockHelp = `--no-destroy locks the namespace and all below it against accidents: no secret is
purged or moved away, and no version is destroyed, not even by --max-versions.
Secrets can still be deleted, and still expire. To lock or unlock, you need the
destroy right on the whole namespace.`

// confirmTrimming asks before a limit on versions is set on a name. affected describes the secrets that get it.
func confirmTrimming(q prompt.Question, change dsv.LimitsChange, name, affected string) error {
	if change.MaxVersions == nil || *change.MaxVersions == 0 || !q.IsTyped() {
		return nil
	}
	kept := output.Pluralize(int(*change.MaxVersions), "version")
	return q.Ask(name, "in %s, later writes may keep only %s of %s, and destroy the older ones", q.App.ClusterName(), kept, affected)
}

// noteTrimming says what a new limit on versions lets every writer do.
func noteTrimming(note output.NoteFunc, change dsv.LimitsChange, effective dsv.Limits) {
	if change.MaxVersions != nil && effective.MaxVersions > 0 && !effective.NoDestroy {
		note("note: writes now destroy old versions, even if their token lacks the destroy right. dsvctl ns limits --no-destroy suspends that")
	}
}

// warnOfEmptyLock warns of a lock over no secret, since a mistyped name would leave the real namespace unlocked.
func warnOfEmptyLock(ctx context.Context, note output.NoteFunc, c *client.Client, ns dsv.Namespace) {
	page, err := c.Namespaces(ctx, &dsv.ListOptions{Prefix: ns.String(), Limit: 1, Deleted: true})
	if err == nil && len(page.Namespaces) == 0 && page.Next == "" {
		note("WARNING: %s is locked, but no secret was found in or below it: check the name", ns)
	}
}

// reportUnlock says what is at stake now that a namespace has no lock of its own. The change has taken effect, so a
// failure here fails no command.
func reportUnlock(ctx context.Context, note output.NoteFunc, c *client.Client, ns dsv.Namespace, lockedBy string) {
	if lockedBy != "" {
		note("WARNING: %s stays locked, because %s is locked", ns, lockedBy)
		return
	}
	versions := 0
	me, err := lookup.Rights(ctx, c)
	if err == nil {
		versions, err = transfer.CountDueForTrimming(ctx, c, me, ns, note)
	}
	switch {
	case err != nil:
		note("WARNING: unlocked, so later writes may destroy old versions: %v", err)
	case versions > 0:
		note("WARNING: unlocked, so the next writes will destroy %s. To keep those, raise --max-versions now", output.Pluralize(versions, "version"))
	default:
		note("unlocked")
	}
}
