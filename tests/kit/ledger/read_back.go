package ledger

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// errNotYet marks an answer that is worth a retry.
var errNotYet = errors.New("no final answer")

// retry repeats a request while the node is unavailable. A wrong answer gets no second chance.
func (c checker) retry(ctx context.Context, ask func() error) error {
	deadline := time.Now().Add(c.Timeout)
	for {
		err := ask()
		result := ResultOf(err)
		temporary := errors.Is(err, errNotYet) || result == Refused || result == Unknown || result == Unanswered
		if !temporary || !time.Now().Before(deadline) || !sleep.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// settle asks every node what became of a 504. All must give the same answer.
func (c checker) settle(ctx context.Context, w *Write) error {
	id, err := dsv.ParseTxID(dsv.AsError(w.Err).Operation)
	if err != nil {
		return fmt.Errorf("%w: a 504 without the ID of its operation: %w", ErrUnexpected, w.Err)
	}
	for i, node := range c.nodes {
		var outcome dsv.Outcome
		err := c.retry(ctx, func() (err error) {
			outcome, err = node.Operation(ctx, id)
			if err == nil && outcome.State == dsv.Pending {
				return fmt.Errorf("%w: it is pending", errNotYet)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("operation %s on node %d: %w", id, i+1, err)
		}
		outcome.Position = dsv.Position{} // It tells how far the node is.
		if i > 0 && !reflect.DeepEqual(outcome, w.Outcome) {
			return fmt.Errorf("%w: operation %s is %+v on node 1, and %+v on node %d", ErrDisagree, id, w.Outcome, outcome, i+1)
		}
		w.Outcome = outcome
	}
	if w.Outcome.State != dsv.Committed {
		w.Result = Refused
		return nil
	}
	w.Result = Acknowledged
	if w.Delete {
		return nil
	}
	if len(w.Outcome.Results) != 1 {
		return fmt.Errorf("%w: operation %s is %+v", ErrUnexpected, id, w.Outcome)
	}
	w.Version = w.Outcome.Results[0].Version
	return nil
}

// readBack returns the values of all versions as one node gives them. A plain read must give the last of them.
func (c checker) readBack(ctx context.Context, node Node, p dsv.Path, mayBeDeleted bool) ([]string, error) {
	var values []string
	for {
		found, err := c.get(ctx, node, p, uint64(len(values)+1))
		if isAbsent(err) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("version %d: %w", len(values)+1, err)
		}
		values = append(values, string(found.Value.Reveal()))
	}

	newest, err := c.get(ctx, node, p, 0)
	last := uint64(len(values))
	switch {
	case isAbsent(err) && (last == 0 || mayBeDeleted):
	case err != nil && !isAbsent(err):
		return nil, err
	case newest.Version > last:
		return nil, fmt.Errorf("%w: version %d of %d is not found", ErrLost, last+1, newest.Version)
	case newest.Version < last || string(newest.Value.Reveal()) != values[last-1]:
		return nil, fmt.Errorf("%w: it gives %q, version %d of %d, as the newest", ErrStale, newest.Value.Reveal(), newest.Version, last)
	}
	if !c.Shards || last == 0 {
		return values, nil
	}
	return values, c.retry(ctx, func() error { return checkShards(ctx, node, p, len(values)) })
}

func (c checker) get(ctx context.Context, node Node, p dsv.Path, version uint64) (found dsv.Found, err error) {
	err = c.retry(ctx, func() (err error) {
		found, err = node.Get(ctx, p, &dsv.ReadOptions{Version: version})
		return err
	})
	return found, err
}

func checkShards(ctx context.Context, node Node, p dsv.Path, versions int) error {
	report, err := node.Shards(ctx, p)
	if err != nil {
		return err
	}
	if len(report.Versions) != versions {
		return fmt.Errorf("%w: %d versions are read, and %d have shards", ErrShards, versions, len(report.Versions))
	}
	for _, v := range report.Versions {
		for _, holder := range v.Holders {
			switch holder.State {
			case "good":
			case "silent", "not-asked":
				err = fmt.Errorf("%w: %s does not tell of its shard", errNotYet, holder.Node)
			default:
				return fmt.Errorf("%w: that of version %d is %s on %s", ErrShards, v.Version, holder.State, holder.Node)
			}
		}
	}
	return err
}
