package signing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/operator/membership"
)

// State reports whether the settings of the one node that a client asks are as a command wants them.
type State func(context.Context, *client.Client) (bool, error)

// errOtherState is the answer of a node whose settings are not as they are wanted.
var errOtherState = errors.New("its tokens, roles, issuers or bindings are different")

// ConfirmState asks for the same confirmations as SendConfirmed, for a command that has nothing to send. An earlier run
// may have made the change, and ended before it was active. It needs the ordinary token, so call KeepOrdinaryToken
// before the first use of that.
func ConfirmState(ctx context.Context, a *cmdutil.App, wanted State) error {
	deadline := time.Now().Add(cmp.Or(a.Settings.Timeout, client.DefaultTimeout))
	for {
		lagging, err := checkState(ctx, a, wanted)
		switch {
		case lagging == nil && err == nil:
			return nil
		case time.Now().Before(deadline) && sleep.For(ctx, retryInterval):
		case ctx.Err() != nil:
			return ctx.Err()
		case lagging != nil:
			return notActive(a, lagging)
		default:
			a.Note("one node reports that the change is already made, but too few others confirm that: "+
				"%v\nRun this again when dsvctl status says that they answer.", err)
			return exit.Error(exit.Degraded)
		}
	}
}

// HasState reports whether the nodes confirm a state at once. It tries only briefly, so it holds up no urgent change.
func HasState(ctx context.Context, a *cmdutil.App, wanted State) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	lagging, err := checkState(ctx, a, wanted)
	return lagging == nil && err == nil
}

func checkState(ctx context.Context, a *cmdutil.App, wanted State) (lagging []dsv.NodeID, _ error) {
	observer := Observer(a)
	observer.Settings.NoRetry = true
	if a.Settings.BeforeGateway != nil {
		return nil, checkAtMembers(ctx, a, observer, wanted)
	}
	return checkAtGateways(ctx, observer, wanted)
}

// checkAtGateways succeeds if two addresses, or the only one, have the wanted state and report it as active. Otherwise
// it returns the members that lag, or the reason why an address has not confirmed it.
func checkAtGateways(ctx context.Context, observer *cmdutil.App, wanted State) (lagging []dsv.NodeID, failed error) {
	addresses := slices.Compact(slices.Sorted(slices.Values(observer.Settings.Addr)))
	need := min(2, len(addresses))
	for _, address := range addresses {
		one := *observer
		one.Settings.Addr = []string{address}
		c, err := one.Client()
		if err != nil {
			return nil, err
		}
		var status dsv.Status
		if err = requireState(ctx, c, wanted); err == nil {
			status, err = c.Status(ctx)
		}
		c.Close()
		switch done := appliedBy(status); {
		case err != nil:
			failed = err
		case !isActive(done):
			lagging = done.Missing
		default:
			need--
		}
		if need == 0 {
			return nil, nil
		}
	}
	return lagging, failed
}

func requireState(ctx context.Context, c *client.Client, wanted State) error {
	ok, err := wanted(ctx, c)
	if err == nil && !ok {
		return errOtherState
	}
	return err
}

// appliedBy returns which members lack the settings of the node that has given a status.
func appliedBy(status dsv.Status) dsv.SettingApplied {
	done := dsv.SettingApplied{K: status.K}
	if len(status.Members) == 0 {
		return done
	}
	own := status.Members[0].SettingsRevision
	for _, m := range status.Members[1:] {
		lacks := m.SettingsRevision < own || m.SettingsRevision/dsv.LogPlaces != own/dsv.LogPlaces
		if lacks {
			done.Missing = append(done.Missing, m.Node)
		}
	}
	slices.Sort(done.Missing)
	return done
}

// checkAtMembers succeeds if all but k-1 of the members that the fingerprint names, and at least k, have the wanted
// state themselves.
func checkAtMembers(ctx context.Context, a, observer *cmdutil.App, wanted State) error {
	pinned, err := membersClient(a)
	if err != nil {
		return err
	}
	defer pinned.Close()
	scope, err := pinned.SettingScope(ctx)
	if err != nil {
		return err
	}
	members, k, err := membership.Members(ctx, scope, a.Settings.Addr)
	if err != nil {
		return err
	}
	errs := make([]error, len(members))
	lists.Parallel(members, func(i int, m dsv.MemberStatus) {
		c, _, err := lookup.MemberClient(ctx, observer, pinned, m)
		if err == nil {
			err = requireState(ctx, c, wanted)
			c.Close()
		}
		if err != nil {
			errs[i] = fmt.Errorf("%s: %w", m.Node, err)
		}
	})
	if confirmed := lists.Count(errs, func(err error) bool { return err == nil }); confirmed >= max(k, len(members)-(k-1)) {
		return nil
	}
	return errors.Join(errs...)
}
