package faults

import (
	"github.com/klauspost/reedsolomon"

	"github.com/dsvault/dsv"
)

// FillFragments makes the fragments that are nil of k others, as an attacker with his own program would.
func FillFragments(q dsv.Quorum, byRank [][]byte) error {
	code, err := reedsolomon.New(q.K, q.N-q.K)
	if err != nil {
		return err
	}
	return code.Reconstruct(byRank)
}
