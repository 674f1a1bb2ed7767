package accesscmd

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// askTwoNodes looks up what an admin is about to sign. Of several nodes two must agree, since a compromised one could
// name another token or person. It also returns a client of a node that has given the answer.
func askTwoNodes[T any](
	ctx context.Context, a *cmdutil.App, what string, ask func(context.Context, *client.Client) (T, error),
) (none T, _ *client.Client, _ error) {
	observer := signing.Observer(a)
	nodes := slices.Compact(slices.Sorted(slices.Values(a.Settings.Addr)))
	observer.Settings.NoRetry = len(nodes) > 1
	var failed error
	var seen []T
	for _, node := range nodes {
		observer.Settings.Addr = contexts.Addrs{node}
		var answer T
		c, err := observer.Client()
		if err == nil {
			answer, err = ask(ctx, c)
		}
		if err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		if len(nodes) == 1 || slices.ContainsFunc(seen, func(other T) bool { return reflect.DeepEqual(other, answer) }) {
			return answer, c, nil
		}
		seen = append(seen, answer)
	}
	if failed == nil {
		failed = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "no two nodes agree on "+what)
	}
	return none, nil, failed
}
