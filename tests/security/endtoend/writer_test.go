package endtoend

import (
	"math/bits"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/e2etest"
)

// A writer gives k holders the shards of one value, and the others those of another. Even those k give no value.
func TestInconsistentShardsFailForEveryKHolders(t *testing.T) {
	s := shared(t)
	h := newHand(t, s.View, s.pinned.Token)
	path := newPath()
	id := h.begin(t, path)
	mixed, second := h.seal(id, "one"), h.seal(id, "two")
	copy(mixed.shards[five.K:], second.shards[five.K:])
	copy(mixed.prepare.Ops[0].Digests[five.K:], second.prepare.Ops[0].Digests[five.K:])
	must(t, h.write(mixed))

	for ranks := range uint(1 << five.N) {
		if bits.OnesCount(ranks) != five.K {
			continue
		}
		onlyThese := func(x exchange) e2etest.Reply {
			if ranks>>slices.Index(s.Config.HoldersOf(path.NS), x.member)&1 == 0 {
				return unavailable(x)
			}
			return x.truth()
		}
		found, err := s.deceived(t, five.N, onlyThese, e2e.PathRead).Get(t.Context(), path, nil)
		if dsv.KindOf(err) != dsv.KindInternal || !strings.Contains(err.Error(), h.author) {
			t.Errorf("ranks %05b give %q, %v; want an error that names the author", ranks, found.Value.Reveal(), err)
		}
	}

	honest := s.honest(t)
	put(t, honest, path, "one")
	_, err := honest.Destroy(t.Context(), path, []uint64{1}, nil)
	must(t, err)
	wantValue(t, honest, path, 2, "one")
}
