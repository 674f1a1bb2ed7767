package dotenv

import "bytes"

// Meter is told of the work on a file before it is done. A step is one byte that is looked at; time and memory grow
// no faster than the steps (TestStepsBoundTimeAndMemory). An error ends the work, which must run inside Metered.
// The nil Meter counts nothing.
type Meter func(steps int) error

// pieceSteps is what a line, a reference or a variable counts beside its bytes: each gets records of its own.
const pieceSteps = 128

type stopped struct{ error }

// Metered runs work with m. It returns the error of work, or the one with which m has ended it.
func Metered(work func(Meter) error, m Meter) (err error) {
	defer func() {
		if p := recover(); p != nil {
			stop, ours := p.(stopped)
			if err = stop.error; !ours {
				panic(p)
			}
		}
	}()
	return work(m)
}

// pass counts one look at b, in which each of the bytes in starts may begin a piece.
func (m Meter) pass(b []byte, starts string) {
	if m == nil {
		return
	}
	steps := len(b) + pieceSteps/8
	for _, c := range []byte(starts) {
		steps += pieceSteps * bytes.Count(b, []byte{c})
	}
	if err := m(steps); err != nil {
		panic(stopped{err})
	}
}
