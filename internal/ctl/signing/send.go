package signing

import (
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// Send signs a setting, sends it, and names the nodes that have not applied it.
func Send(ctx context.Context, a *cmdutil.App, c *client.Client, s *auth.Setting, sign Signer) error {
	done, err := signAndSend(ctx, a, c, s, sign)
	noteMissing(a, done)
	noteFull(a, done)
	return err
}

func noteMissing(a *cmdutil.App, done dsv.SettingApplied) {
	if len(done.Missing) > len(done.Full) {
		others := slices.DeleteFunc(slices.Clone(done.Missing), func(m dsv.NodeID) bool { return slices.Contains(done.Full, m) })
		a.Note("these nodes have not applied it, and accept the old tokens until they do, even revoked ones; dsvctl status says why: %v", others)
	}
}

// noteFull says what a change costs at the nodes whose disks are too full to apply it.
func noteFull(a *cmdutil.App, done dsv.SettingApplied) {
	const runbook = "see docs/runbooks/disk-full.md"
	switch {
	case done.StopsReads:
		a.Note("WARNING: reads will fail until you free space on the full disks of %v, since those nodes now refuse all callers: %s", done.Full, runbook)
	case len(done.Full) > 0:
		a.Note("warning: the disks of %v are too full to apply this change, so those nodes refuse all callers until there is room: %s", done.Full, runbook)
	}
}

// signAndSend signs a setting and sends it. It does so once more if the cluster's CONFIG has changed meanwhile.
func signAndSend(ctx context.Context, a *cmdutil.App, c *client.Client, s *auth.Setting, sign Signer) (none dsv.SettingApplied, _ error) {
	scope, err := c.SettingScope(ctx)
	if err != nil {
		return none, err
	}
	for again := true; ; again = false {
		if scope.Practice {
			return none, failure.Practice()
		}
		sign(auth.SigningScope(s, scope), s)
		done, err := putSetting(ctx, c.PutSetting, auth.ToAPISetting(s), a.Settings.Timeout)
		if e, ok := errors.AsType[*dsv.Error](err); ok && e.Kind == dsv.KindInvalid && e.Field != "" {
			// This release has accepted the setting, so the node may be older.
			e.Detail += " (a node of an older release refuses what it does not know yet: upgrade all nodes, then run dsvctl log upgrade)"
		}
		if !again || dsv.KindOf(err) != dsv.KindDenied {
			return done, err
		}
		now, failed := c.SettingScope(ctx)
		if failed != nil || now == scope {
			return done, err
		}
		scope = now
	}
}
