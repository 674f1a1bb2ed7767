package dotenv

import "bytes"

// Meter is called with the cost of work on a file before that work is done. A step is one byte that is examined.
// Time and memory grow no faster than the steps (TestStepsBoundTimeAndMemory).
// An error aborts the work, which must run inside Metered. The nil Meter counts nothing.
type Meter func(steps int) error

// stepsPerToken is what a line, a reference or a variable costs in addition to its bytes, since each needs
// its own data structures.
const stepsPerToken = 128

type meterAbort struct{ error }

// Metered runs work with m. It returns the error of work, or the error with which m has aborted it.
func Metered(work func(Meter) error, m Meter) (err error) {
	defer func() {
		if p := recover(); p != nil {
			stop, ours := p.(meterAbort)
			if err = stop.error; !ours {
				panic(p)
			}
		}
	}()
	return work(m)
}

// charge charges one scan of b, in which each of the bytes in starts may begin a token.
func (m Meter) charge(b []byte, starts string) {
	if m == nil {
		return
	}
	steps := len(b) + stepsPerToken/8
	for _, c := range []byte(starts) {
		steps += stepsPerToken * bytes.Count(b, []byte{c})
	}
	if err := m(steps); err != nil {
		panic(meterAbort{err})
	}
}
