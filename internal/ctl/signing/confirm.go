package signing

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
)

const notYetConfirmed = "too few nodes have confirmed this change, so compromised nodes could still ignore it"

// retryInterval is the time between two tries to get a confirmation.
const retryInterval = 200 * time.Millisecond

// SendConfirmed sends a setting that may take rights away, so that compromised nodes cannot drop it unnoticed.
func SendConfirmed(ctx context.Context, a *cmdutil.App, s *auth.Setting, sign Signer) error {
	if a.Settings.BeforeGateway == nil {
		err := confirmAtGateways(ctx, a, s, sign)
		if revokesCaller := s.GetType() == auth.TokenType || s.GetType() == auth.LogoutType; err != nil || !revokesCaller {
			return err
		}
		if protected, _ := KnownProtected(ctx, a); len(protected) > 0 {
			a.Note("note: %s. For an end-to-end caller, run it again with an end-to-end context, and name a token by its id", notYetConfirmed)
		}
		return nil
	}
	unconfirmed := confirmAtMembers(ctx, a, s, sign)
	levelTooLow := errors.Is(unconfirmed, client.ErrNeedsGateway)
	switch {
	case levelTooLow:
		a.Note("note: %s. That needs format level 7: upgrade all nodes, then run dsvctl log upgrade", notYetConfirmed)
	case isTransient(unconfirmed):
		a.Note("%s: %v", notYetConfirmed, unconfirmed)
	default:
		return unconfirmed
	}
	// A revocation is urgent, so it goes out wherever it can.
	err := confirmAtGateways(ctx, a, s, sign)
	if isTransient(err) && dsv.KindOf(unconfirmed) == dsv.KindUnknownOutcome {
		return unconfirmed // A member may have appended it.
	}
	if err != nil || levelTooLow {
		return err
	}
	a.Note("the change is reported as made, but the nodes have not proved it. Run this again until the nodes confirm it")
	return exit.Error(exit.Degraded)
}

// isTransient reports whether an error says that the nodes could not serve a request now.
func isTransient(err error) bool {
	return slices.Contains([]dsv.Kind{dsv.KindUnavailable, dsv.KindUnknownOutcome, dsv.KindTooMany}, dsv.KindOf(err))
}

// confirmAtMembers sends a setting to the members that the fingerprint names. Its signature is all that they check, so
// the connections use a new key: the context's own token may be missing, or be the one that is revoked.
func confirmAtMembers(ctx context.Context, a *cmdutil.App, s *auth.Setting, sign Signer) error {
	c, err := membersClient(a)
	if err != nil {
		return err
	}
	defer c.Close()
	return Send(ctx, a, c, s, sign)
}

// membersClient returns an end-to-end client whose token no member knows.
func membersClient(a *cmdutil.App) (*client.Client, error) {
	endToEnd := a.WithEndToEndToken()
	endToEnd.Settings.DropCredentials()
	endToEnd.Settings.Token = auth.NewToken().EndToEndText()
	endToEnd.Settings.CA = "" // No CA is needed here, and its file may be a pipe that was read already.
	return endToEnd.Client()
}

// confirmAtGateways sends a setting to one address after the other, until two confirm it, or two report that its item
// does not exist. One is not enough, since a compromised node can give either answer and drop the setting. If only one
// address is configured, it is trusted. A confirmation counts once the setting is active, which is awaited until the
// timeout.
func confirmAtGateways(ctx context.Context, a *cmdutil.App, s *auth.Setting, sign Signer) (failed error) {
	defer func(before cmdutil.Settings) { a.Settings = before }(a.Settings)
	todo, confirmations, unknown := slices.Compact(slices.Sorted(slices.Values(a.Settings.Addr))), 0, 0
	need, deadline := min(2, len(todo)), time.Now().Add(cmp.Or(a.Settings.Timeout, client.DefaultTimeout))
	waitToRetry := func() bool { return time.Now().Before(deadline) && sleep.For(ctx, retryInterval) }
	var lagging []dsv.NodeID // from the last answer in which too many nodes lacked the setting
	var undecided error      // of a try that may still take effect, whatever later ones say
	var noteCost sync.Once
	for ; len(todo) > 0; todo = todo[1:] {
		a.Settings.Addr, a.Settings.NoRetry = todo[:1], need > 1
		var done dsv.SettingApplied
		c, err := a.Client()
		if err == nil {
			done, err = signAndSend(ctx, a, c, s, sign)
		}
		if len(done.Full) > 0 {
			noteCost.Do(func() { noteFull(a, done) })
		}
		switch kind := dsv.KindOf(err); {
		case err == nil && isActive(done):
			noteMissing(a, done)
			confirmations++
		case err == nil:
			lagging = done.Missing
			if waitToRetry() {
				todo = append(todo, todo[0])
			}
		case kind == dsv.KindNotFound:
			unknown++
		case kind == dsv.KindUnknownOutcome:
			undecided = cmp.Or(undecided, err)
		case need > 1 && kind == dsv.KindUnavailable && dsv.CodeOf(err) != client.CodeUnreachable && waitToRetry():
			todo = append(todo, todo[0]) // It is retried after the others.
		case failed == nil || dsv.CodeOf(err) != client.CodeUnreachable: // A node's refusal is more useful than a network error.
			failed = err
		}
		if max(confirmations, unknown) == need {
			return err
		}
	}
	if lagging != nil {
		return notActive(a, lagging)
	}
	failed = cmp.Or(undecided, failed)
	if confirmations+unknown == 0 {
		return failed
	}
	a.Note("one node says that the change is made, but no second node confirms that: %v\nRun this again, or with the --addr of one node that you trust.", cmp.Or(failed, errors.New("their answers differ")))
	return exit.Error(exit.Degraded)
}

// notActive warns that so many nodes lack a change that they could serve a read, and returns the exit code for that.
func notActive(a *cmdutil.App, lagging []dsv.NodeID) error {
	a.Note("WARNING: the change is accepted, but not in force yet: %v have not applied it, "+
		"and may still serve callers who should lose access.\nRun this again when they have caught up: see docs/runbooks/node-lagging.md", lagging)
	return exit.Error(exit.Degraded)
}

// isActive reports whether the nodes that lack a setting are too few to serve a read. If the answer does not include k,
// it assumes the smallest possible one.
func isActive(done dsv.SettingApplied) bool {
	const smallestK = 2
	return len(done.Missing) < max(done.K, smallestK)
}
