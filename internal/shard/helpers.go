package shard

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
)

// Helpers are k holders that together repair the shards of another holder, the recipient. Each helper contributes a
// part: its own fragment, and its key share times its Lagrange coefficient at the missing shard's x. From all k parts,
// the recipient computes its shard, byte for byte.
//
// The recipient must not see any helper's key share, so each pair of helpers hides its parts behind a mask that only
// the two know. Both add it, so all masks cancel in the sum. A mask is used for one shard and one choice of helpers. If
// two choices had the same masks, subtracting their parts would reveal the key.
type Helpers struct {
	q            dsv.Quorum
	missing      int    // rank of the recipient
	ranks        []int  // ascending
	coefficients []byte // of each helper's key share
	maskContext  []byte // what the masks are bound to, beside the share set
}

// NewHelpers checks a choice of helpers, given as their stores by rank, for the recipient with the rank missing. The
// helpers are k other ranks, or that rank alone, since a holder and its learner have the same shards.
func NewHelpers(q dsv.Quorum, missing int, stores map[int]dsv.StoreID) (*Helpers, error) {
	h := &Helpers{q: q, missing: missing, ranks: slices.Sorted(maps.Keys(stores)), maskContext: []byte{byte(missing)}}
	if err := q.Validate(); err != nil {
		return nil, err
	}
	others := len(h.ranks) == q.K && h.ranks[0] >= 0 && h.ranks[q.K-1] < q.N && !slices.Contains(h.ranks, missing)
	if missing < 0 || missing >= q.N || !others && !slices.Equal(h.ranks, []int{missing}) {
		return nil, dsv.Invalid("helpers", fmt.Sprintf("are not %d other holders", q.K))
	}
	xs := make([]byte, len(h.ranks))
	for i, rank := range h.ranks {
		store := stores[rank]
		xs[i] = xOfRank(rank)
		h.maskContext = append(append(h.maskContext, byte(rank)), store[:]...)
	}
	var err error
	h.coefficients, err = lagrangeCoefficients(xs, xOfRank(missing))
	return h, err
}

// mask returns the mask with which the helpers of ranks a and b hide their parts of one shard. Only they know
// secret. The mask depends on the ranks because a store can claim another store's public mask key. A third helper
// would otherwise have the same mask with both, and the two masks would cancel in its part.
func (h *Helpers) mask(secret []byte, set dsv.ShareSet, a, b int) []byte {
	m := hmac.New(sha256.New, secret)
	_, _ = m.Write(append(set.AppendBinary([]byte("dsv mask 2")), byte(min(a, b)), byte(max(a, b))))
	_, _ = m.Write(h.maskContext)
	return m.Sum(nil)
}

// Part returns this helper's contribution, given its own shard, which must have been checked. secrets are the 32 bytes
// that this helper shares with each other helper, by rank.
func (h *Helpers) Part(own Shard, secrets map[int][]byte) ([]byte, error) {
	at := slices.Index(h.ranks, own.Rank)
	if at < 0 || own.k != h.q.K || own.n != h.q.N {
		return nil, fmt.Errorf("%w: its holder is not among the helpers", ErrForeign)
	}
	part := make([]byte, keySize, keySize+len(own.Fragment))
	addTimes(part, own.KeyShare, h.coefficients[at])
	unmasked := hook.Clone(part)
	for _, rank := range h.ranks {
		if rank == own.Rank {
			continue
		}
		if len(secrets[rank]) != keySize {
			clear(part)
			return nil, fmt.Errorf("shard: no secret is shared with rank %d", rank)
		}
		addTimes(part, h.mask(secrets[rank], own.Set, own.Rank, rank), 1)
	}
	hook.ShareMasked(own.Set, len(h.ranks), unmasked, part, secrets)
	return append(part, own.Fragment...), nil
}

// Repair computes the missing shard from the parts of all helpers, by rank, and checks it against its digest.
// ErrDamaged means that at least one part is wrong, and it is impossible to tell which.
func (h *Helpers) Repair(set dsv.ShareSet, padded int, digest []byte, parts map[int][]byte) ([]byte, error) {
	size := fragmentSize(padded, h.q.K)
	out := make([]byte, headerSize+size)
	rows, want := make([][]byte, h.q.N), make([]bool, h.q.N)
	for _, rank := range h.ranks {
		part := parts[rank]
		if len(part) != keySize+size {
			return nil, fmt.Errorf("%w: a part of %d bytes", ErrDamaged, len(part))
		}
		addTimes(out[offKeyShare:headerSize], part[:keySize], 1)
		rows[rank] = part[keySize:]
	}
	rows[h.missing], want[h.missing] = append(out[headerSize:headerSize], rows[h.missing]...), true // the library decodes into an empty row that has capacity
	if err := codeOf(h.q).ReconstructSome(rows, want); err != nil && len(h.ranks) > 1 {
		return nil, fmt.Errorf("shard: decode: %w", err)
	}
	for _, hash := range hashes { // Only the missing shard itself named its hash, so try each.
		putHeader(out, hash, set, h.missing, h.q, padded)
		if !bytes.Equal(Digest(out), digest) {
			continue
		}
		return out, nil
	}
	clear(out)
	return nil, fmt.Errorf("%w: what the helpers gave does not fit its digest", ErrDamaged)
}
