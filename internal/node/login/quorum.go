package login

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// gracePeriod is the least time that callQuorum waits for more responses once it has a quorum.
const gracePeriod = 100 * time.Millisecond

// quorum says how many members have to succeed, and how many are worth a short wait.
type quorum struct {
	need, want int
	action     string // what they do, for the error
}

// callQuorum runs call for all members concurrently, and returns between q.need and q.want results. Once it has q.need,
// it waits for more for as long again as that took. call must return when its context is done.
func callQuorum[T any](
	ctx context.Context, members []dsv.NodeID, q quorum, call func(context.Context, dsv.NodeID) (T, error),
) ([]T, error) {
	type reply struct {
		from   dsv.NodeID
		result T
		err    error
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	replies := make(chan reply, len(members))
	for _, member := range members {
		wg.Go(func() {
			result, err := call(ctx, member)
			replies <- reply{member, result, err}
		})
	}

	var results []T
	failures := map[dsv.NodeID]error{}
	for len(results) < q.want && len(results)+len(failures) < len(members) {
		r := <-replies
		if r.err != nil {
			failures[r.from] = r.err
			continue
		}
		results = append(results, r.result)
		if len(results) == q.need {
			grace := time.AfterFunc(max(gracePeriod, time.Since(began)), cancel)
			defer grace.Stop()
		}
	}
	if len(results) < q.need {
		return nil, q.shortfallError(len(results), failures)
	}
	return results, nil
}

// shortfallError returns the error for too few results, with the causes at the first few members.
func (q quorum) shortfallError(have int, failures map[dsv.NodeID]error) error {
	const maxCauses = 4
	e := unavailable("only %d of the %d nodes that are needed could %s", have, q.need, q.action)
	e.Have = have
	e.Need = q.need
	for i, member := range slices.Sorted(maps.Keys(failures)) {
		e.Silent = append(e.Silent, string(member))
		if i < maxCauses {
			e.Detail += fmt.Sprintf("; %s: %s", member, cmp.Or(dsv.AsError(failures[member]).Detail, "no answer"))
		}
	}
	return e
}
