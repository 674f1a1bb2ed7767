package peer

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/node/replica"
)

func TestTheLargestAnswerWithEffectsIsAccepted(t *testing.T) {
	key := crypt.Must(dsv.ParseKey(strings.Repeat("K", replica.MaxEffectKeyBytes/replica.MaxEffects)))
	effects := slices.Repeat([]replica.Effect{{Key: key, OnlyAdds: true, MaxVersions: math.MaxUint32}}, replica.MaxEffects)
	sent := replica.FetchResponse{Decided: -1, HoldersChangedAt: -1, Staged: make([]dsv.TxID, len(effects)), Effects: effects}
	got, err := decodeFetchResponse(encodeFetchResponse(sent), 0)
	if err != nil || !slices.Equal(got.Effects, effects) {
		t.Errorf("got %d of %d effects, %v", len(got.Effects), len(effects), err)
	}
}
