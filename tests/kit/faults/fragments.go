package faults

import (
	"github.com/klauspost/reedsolomon"

	"github.com/dsvault/dsv"
)

// FillFragments computes the fragments that are nil from k others, as an attacker's own program would.
func FillFragments(q dsv.Quorum, byRank [][]byte) error {
	code, err := reedsolomon.New(q.K, q.N-q.K)
	if err != nil {
		return err
	}
	return code.Reconstruct(byRank)
}
