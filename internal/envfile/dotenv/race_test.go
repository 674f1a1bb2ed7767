//go:build race

package dotenv

import "math"

// Under the race detector, sync.Pool drops items on purpose. So package regexp allocates what it would otherwise reuse.
func init() { maxBytesPerStep = math.Inf(1) }
