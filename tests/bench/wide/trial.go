package main

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/fanout"
)

// callers is how many requests a row has under way, unless a program decides that.
const callers = 8

// trial is one run of a row.
type trial struct {
	*site
	ctx      context.Context
	client   *client.Client // that of the site, unless a step has chosen another
	tree     string
	overhead time.Duration // the start of a program, which does not count
	mark     dsv.Time

	mu     sync.Mutex
	got    map[string]string // by NAMESPACE:KEY
	output []byte            // of the last program
}

func (s *site) newTrial(ctx context.Context, tree string) *trial {
	s.trials++
	return &trial{site: s, ctx: ctx, client: s.client, tree: tree, got: map[string]string{}}
}

func (t *trial) found(namespace, key, value string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.got[namespace+":"+key] = value
}

// step is a part of a row.
type step func(*trial) error

// steps joins those that are not nil.
func steps(all ...step) step {
	return func(t *trial) error {
		for _, do := range all {
			if do == nil {
				continue
			}
			if err := do(t); err != nil {
				return err
			}
		}
		return nil
	}
}

// leaves offers the tree of a trial to one later trial that needs it in this state.
func leaves(state string) step {
	return func(t *trial) error {
		t.left[state] = append(t.left[state], t)
		return nil
	}
}

// given takes over a tree that an earlier trial has left in a state, or else brings its own into that state.
func given(state string, prepare ...step) step {
	return func(t *trial) error {
		left := t.left[state]
		if len(left) == 0 {
			return steps(prepare...)(t)
		}
		t.tree, t.mark, t.left[state] = left[0].tree, left[0].mark, left[1:]
		return nil
	}
}

// inChunks calls do for up to size secrets of one namespace at a time.
func inChunks(size int, do func(t *trial, namespace string, part []secret) error) step {
	return func(t *trial) error {
		parts := chunks(t.secrets, size)
		return fanout.Each(t.ctx, callers, len(parts), func(_ context.Context, i int) error {
			return do(t, parts[i][0].namespace(t.tree), parts[i])
		})
	}
}

// has checks that exactly the wanted secrets were found, and forgets them.
func has(values bool, wanted func(secret) bool) step {
	return func(t *trial) error {
		for _, s := range t.secrets {
			value, found := t.got[s.path(t.tree)]
			if found != wanted(s) || found && values && value != s.value {
				return fmt.Errorf("the result is wrong for %s (found: %t)", s.path(t.tree), found)
			}
			delete(t.got, s.path(t.tree))
		}
		if len(t.got) > 0 {
			return fmt.Errorf("the result has %d secrets too many", len(t.got))
		}
		return nil
	}
}

var (
	hasValues   = has(true, func(secret) bool { return true })
	hasNames    = has(false, func(secret) bool { return true })
	hasExpiring = has(false, func(s secret) bool { return s.expires })
	hasNone     = has(false, func(secret) bool { return false })
	isStored    = steps(getBatches, hasValues)
	isEmpty     = steps(listTree(0), hasNone)
)

// printsAll checks that a program has printed a text for each secret, as a word of its own.
func printsAll(text func(secret) string) step {
	return func(t *trial) error {
		isSeparator := func(r rune) bool { return r != '_' && (r < '0' || r > '9' && r < 'A' || r > 'z') }
		printed := map[string]bool{}
		for word := range bytes.FieldsFuncSeq(t.output, isSeparator) {
			printed[string(word)] = true
		}
		for _, s := range t.secrets {
			if !printed[text(s)] {
				return fmt.Errorf("the output lacks %s", s.path(t.tree))
			}
		}
		return nil
	}
}

var (
	printsKeys   = printsAll(func(s secret) string { return s.key })
	printsValues = printsAll(func(s secret) string { return s.value })
)

// in runs a step on the tree whose name has a suffix.
func in(suffix string, do step) step {
	return func(t *trial) error {
		own := t.tree
		defer func() { t.tree = own }()
		t.tree += suffix
		return do(t)
	}
}
