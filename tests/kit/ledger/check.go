package ledger

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// The error of Check wraps one of these for each kind of violation that it has found.
var (
	ErrLost       = errors.New("an acknowledged write is lost")
	ErrStale      = errors.New("a read is stale")
	ErrTookEffect = errors.New("a refused write took effect")
	ErrExtra      = errors.New("a version has no write of its own")
	ErrDisagree   = errors.New("nodes disagree")
	ErrShards     = errors.New("a version lacks a shard")
	ErrUnexpected = errors.New("a write got an unexpected answer")
)

const (
	readers     = 8
	errorsShown = 20
)

// Options of Check.
type Options struct {
	// Timeout is how long a node may be unavailable, or an operation pending.
	Timeout time.Duration
	// OneNode reads each secret through one node, and not through all.
	OneNode bool
	// Shards requires that every holder has a good shard of each version.
	Shards bool
	// NoOperations settles a 504 by the versions alone, for a cluster that may have forgotten its operations.
	NoOperations bool
}

// Report is what Check has learned.
type Report struct {
	// Writes are all writes. Those of unknown outcome are now Acknowledged or Refused, except for unanswered deletes.
	Writes   []Write
	Versions int // that were read back
	Failed   int // secrets that could not be read, or have a violation
}

// Check reads back every version of every secret in l, and compares them with the writes. Each of the nodes should
// speak to one member, and nobody may write these secrets meanwhile.
func Check[N Node](ctx context.Context, l *Ledger, nodes []N, o Options) (Report, error) {
	c := checker{Options: o}
	for _, node := range nodes {
		c.nodes = append(c.nodes, node)
	}
	byPath := map[dsv.Path][]Write{}
	for _, w := range l.Writes() {
		byPath[w.Path] = append(byPath[w.Path], w)
	}
	secrets := slices.Collect(maps.Values(byPath))
	l.mu.Lock()
	errs := slices.Clone(l.wrongReads)
	l.mu.Unlock()

	var report Report
	var mu sync.Mutex
	var wg sync.WaitGroup
	for first := range readers {
		wg.Go(func() {
			for i := first; i < len(secrets); i += readers {
				versions, err := c.checkSecret(ctx, i%len(nodes), secrets[i])
				mu.Lock()
				report.Writes = append(report.Writes, secrets[i]...)
				report.Versions += versions
				if err != nil {
					report.Failed++
					errs = append(errs, fmt.Errorf("%s: %w", secrets[i][0].Path, err))
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return report, errors.Join(errs[:min(len(errs), errorsShown)]...)
}

type checker struct {
	Options
	nodes []Node
}

// checkSecret settles the writes of one secret in place, and returns the number of its versions.
func (c checker) checkSecret(ctx context.Context, firstNode int, writes []Write) (int, error) {
	for i := range writes {
		if writes[i].Result == Unknown && !c.NoOperations {
			if err := c.settle(ctx, &writes[i]); err != nil {
				return 0, err
			}
		}
	}
	mayBeDeleted := slices.ContainsFunc(writes, func(w Write) bool { return w.Delete && w.Result != Refused && w.Result != Rejected })
	var first []string
	for turn := range c.nodes {
		i := (firstNode + turn) % len(c.nodes)
		values, err := c.readBack(ctx, c.nodes[i], writes[0].Path, mayBeDeleted)
		switch {
		case err != nil:
			return 0, fmt.Errorf("node %d: %w", i+1, err)
		case turn == 0:
			first = values
		case !slices.Equal(values, first):
			return 0, fmt.Errorf("%w: node %d reads %q, and node %d %q", ErrDisagree, i+1, values, firstNode+1, first)
		}
		if c.OneNode {
			break
		}
	}
	return len(first), compare(writes, first)
}

// compare checks the writes of a secret against the values of its versions, and settles the open ones by those.
func compare(writes []Write, values []string) error {
	var errs []error
	versions := map[string]uint64{}
	for i, value := range values {
		if other, twice := versions[value]; twice {
			errs = append(errs, fmt.Errorf("%w: versions %d and %d both hold %q", ErrExtra, other, i+1, value))
		}
		versions[value] = uint64(i + 1)
	}
	for i := range writes {
		w := &writes[i]
		if w.Result == Unexpected {
			errs = append(errs, fmt.Errorf("%w: %w", ErrUnexpected, w.Err))
		}
		if w.Delete {
			continue
		}
		version, there := versions[w.Value]
		delete(versions, w.Value)
		switch w.Result {
		case Acknowledged:
			if !there || version != w.Version {
				errs = append(errs, fmt.Errorf("%w: version %d does not hold %q", ErrLost, w.Version, w.Value))
			}
		case Refused, Rejected:
			if there {
				errs = append(errs, fmt.Errorf("%w: %q is version %d, after the answer: %v", ErrTookEffect, w.Value, version, w.Err))
			}
		case Unknown, Unanswered:
			w.Result = Refused
			if there {
				w.Result = Acknowledged
				w.Version = version
			}
		}
	}
	for value, version := range versions {
		errs = append(errs, fmt.Errorf("%w: version %d holds %q", ErrExtra, version, value))
	}
	return errors.Join(errs...)
}
