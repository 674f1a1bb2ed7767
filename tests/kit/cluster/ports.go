package cluster

import (
	"errors"
	"math/rand/v2"

	"github.com/dsvault/dsv/internal/dev"
)

// Blocks of ports lie above the single ones, so that they never meet.
const (
	firstBlock = 28000
	lastPort   = 32700
)

// FreeBlock claims n free ports in a row until this process exits, and returns the first.
func FreeBlock(n int) (int, error) {
	for range 100 {
		base := (firstBlock + rand.IntN(lastPort-firstBlock-n)) / 10 * 10
		ok := true
		for p := base; ok && p < base+n; p++ {
			ok = dev.ClaimPort(p)
		}
		if ok {
			return base, nil
		}
	}
	return 0, errors.New("no block of free ports")
}
