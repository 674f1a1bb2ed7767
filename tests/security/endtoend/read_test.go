package endtoend

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/e2etest"
)

const farOffset = "9223372036854775807"

var truthful = behavior(exchange.truth)

func TestReadsBesideLiars(t *testing.T) {
	s := shared(t)
	honest, h := s.honest(t), newHand(t, s.View, s.pinned.Token)
	path := newPath()
	other := crypt.Must(dsv.ParsePath(path.NS.String(), "OTHER"))
	put(t, honest, other, "other")
	put(t, honest, path, "old")
	old := replays(h.answers(t, path))
	put(t, honest, path, "new")
	current := h.answers(t, path) // No holder lags from here on.
	swapped := replays(h.answers(t, other))

	invented := h.seal(h.begin(t, path), "forged")
	forged := edits(func(x exchange, items *[]e2e.Item, parts [][]byte) {
		(*items)[0].ShareSet = dsv.ShareSet{Tx: invented.tx}.Bytes()
		(*items)[0].Digests = invented.prepare.GetOps()[0].GetDigests()
		parts[1] = invented.shards[slices.Index(s.Config.HoldersOf(path.NS), x.member)]
	})
	for name, lie := range map[string]behavior{
		"an old version":           old,
		"an old one from far on":   old.withHeader(e2e.HeaderApplied, farOffset),
		"a value of their own":     forged,
		"another secret":           swapped,
		"another holder's answer":  func(exchange) e2etest.Reply { return current["n1"] },
		"a damaged shard":          edits(func(_ exchange, _ *[]e2e.Item, parts [][]byte) { parts[1][len(parts[1])-1]++ }),
		"no shard":                 edits(func(_ exchange, _ *[]e2e.Item, parts [][]byte) { clear(parts) }),
		"another version's number": edits(func(_ exchange, items *[]e2e.Item, _ [][]byte) { (*items)[0].Found.Version++ }),
		"an inflated position":     truthful.withHeader(e2e.HeaderApplied, farOffset),
		"a negative position":      truthful.withHeader(e2e.HeaderApplied, "-7"),
		"no position":              truthful.withHeader(e2e.HeaderApplied, ""),
		"another CONFIG":           truthful.withHeader(e2e.HeaderConfig, "other"),
		"a change of holders":      truthful.withHeader(e2e.HeaderHoldersChanged, farOffset),
		"not found":                s.refuses(dsv.KindNotFound, dsv.CodeNotFound),
		"a revoked token":          s.refuses(dsv.KindUnauthenticated, dsv.CodeUnauthenticated),
		"a redirect":               s.says(http.StatusTemporaryRedirect, []byte("{}")),
		"nothing":                  s.says(http.StatusOK, nil),
		"null":                     s.says(http.StatusOK, e2e.Encode(nil)),
	} {
		t.Run(name, func(t *testing.T) {
			found := wantValue(t, s.deceived(t, five.K-1, lie, e2e.PathRead), path, 2, "new")
			s.wantPosition(t, path, found.Position)
		})
	}
	t.Run("k liars succeed", func(t *testing.T) {
		wantValue(t, s.deceived(t, five.K, old, e2e.PathRead), path, 1, "old")
		wantValue(t, s.deceived(t, five.K, forged, e2e.PathRead), path, 2, "forged")
	})
	t.Run("shards are bound to their name", func(t *testing.T) {
		if found, err := s.deceived(t, five.N, swapped, e2e.PathRead).Get(t.Context(), path, nil); err == nil {
			t.Errorf("read %q", found.Value.Reveal())
		}
	})
}

// wantPosition checks that the log has an offset, so that a watch or a later read can start from it.
func (s *site) wantPosition(t *testing.T, path dsv.Path, position dsv.Position) {
	t.Helper()
	end, err := s.honest(t).Get(t.Context(), path, &dsv.ReadOptions{Consistency: dsv.Index})
	must(t, err)
	if position.Partition != end.Position.Partition || position.Offset < 0 || position.Offset > end.Position.Offset {
		t.Errorf("the position is %v, and the log ends at %v", position, end.Position)
	}
}

func TestMetadataBesideLiars(t *testing.T) {
	s := shared(t)
	h := newHand(t, s.View, s.pinned.Token)
	path := newPath()
	put(t, s.honest(t), path, "value")
	renamed := replaces(`"KEY"`, `"LIE"`)
	for name, lie := range map[string]behavior{
		"another name":         renamed,
		"another author":       replaces(h.author, "token:0000000000000000"),
		"an empty answer":      s.says(http.StatusOK, []byte("{}")),
		"a refusal":            s.refuses(dsv.KindDenied, dsv.CodeDenied),
		"an inflated position": truthful.withHeader(e2e.HeaderApplied, farOffset).withHeader("Dsv-Position", "0:"+farOffset),
		"no position":          truthful.withHeader(e2e.HeaderApplied, ""),
	} {
		t.Run(name, func(t *testing.T) {
			names, err := s.deceived(t, five.K-1, lie, "/v1/").List(t.Context(), path.NS, nil)
			if err != nil || len(names.Names) != 1 || names.Names[0].Key != "KEY" {
				t.Fatalf("the list is %+v, %v", names, err)
			}
			s.wantPosition(t, path, names.Position)
			history, err := s.deceived(t, five.K-1, lie, "/v1/").History(t.Context(), path, nil)
			if err != nil || len(history.Versions) != 1 || history.Versions[0].Author != h.author {
				t.Errorf("the history is %+v, %v", history, err)
			}
		})
	}
	names, err := s.deceived(t, five.K, renamed, "/v1/").List(t.Context(), path.NS, nil)
	if err != nil || names.Names[0].Key != "LIE" {
		t.Errorf("k liars must succeed: %+v, %v", names, err)
	}
}

// Liars report no change, from an offset that no log has. The watch misses neither that change nor the next.
func TestWatchBesideLiars(t *testing.T) {
	s := shared(t)
	honest := s.honest(t)
	path := newPath()
	far := put(t, honest, path, "first").Position
	far.Offset += 1 << 20
	nothing := crypt.Must(json.Marshal(dsv.Changes{AsOf: dsv.Time{Time: time.Now().Add(time.Hour)}}))
	c := s.deceived(t, five.K-1, s.says(http.StatusOK, nothing).withHeader("Dsv-Position", far.String()), "/v1/")
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	seen, err := c.Watch(ctx, path.NS, "", nil)
	must(t, err)
	for _, value := range []string{"second", "third"} {
		written := put(t, honest, path, value)
		for len(seen.Changes) == 0 || seen.Changes[0].Version != written.Version {
			seen, err = c.Watch(ctx, path.NS, "", &seen)
			must(t, err)
		}
	}
}

// With four nodes, a liar and a lagging holder give k equal answers. This is the trace of OutvotesExtra in tests/faults/model.
func TestOneAnswerOutweighsALiarAndALaggingHolder(t *testing.T) {
	s := newSite(t, four)
	honest, h := s.honest(t), newHand(t, s.View, s.pinned.Token)
	path := newPath()
	put(t, honest, path, "old")
	old := h.answers(t, path)
	written := put(t, honest, path, "new")
	current := h.answers(t, path)

	const liar, lagging, down = "n1", "n2", "n3"
	holders := behavior(func(x exchange) e2etest.Reply {
		floor, _ := strconv.ParseInt(x.Header.Get(e2e.HeaderMinOffset), 10, 64)
		switch {
		case x.URL.Path != e2e.PathRead:
			return x.truth()
		case x.member == lagging && floor < written.Position.Offset:
			return old[lagging]
		case x.member == down, floor == 0: // Only the lagging holder answers in the first round.
			return unavailable(x)
		case x.member == liar:
			return old[liar]
		}
		return current[x.member]
	})
	wantValue(t, connect(t, s.pinned, holders.transport()), path, 2, "new")
}
