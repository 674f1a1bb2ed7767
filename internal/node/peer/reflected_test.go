package peer_test

import (
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv/tests/kit/core"
)

// n1 dials n5 and speaks first. n5 puts the proof of n1 into its own hello.
func TestAReflectedProofCountsForNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		a, b, binding := c.Nodes[0], c.Nodes[4], make([]byte, 32)
		c.Must(a.Rep.Identity.Admit(b.ID, binding, b.Rep.Identity.Hello(binding).Stores))
		if err := a.Rep.Identity.Admit(b.ID, binding, append(b.Rep.Identity.Hello(binding).Stores, a.Rep.Identity.Hello(binding).Stores...)); err == nil {
			t.Error("n1 believes that n5 has proved the store of n1")
		}
	})
}
