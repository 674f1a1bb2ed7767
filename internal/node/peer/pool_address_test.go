package peer

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

// n1 has dialled n2 many times while that was off. Later it is given another name for the same running n2.
func TestAnotherAddressOfTheSameProcess(t *testing.T) {
	tune := func(c *PoolConfig) {
		dial := c.Dial
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			return dial(ctx, network, strings.TrimPrefix(addr, "new."))
		}
	}
	bubble(t, false, tune, pair, func(t *testing.T, c *cluster) {
		c.kill("n2")
		time.Sleep(time.Minute)
		c.start("n2")
		c.settle(2 * time.Second)
		c.pool("n1").SetMembers(map[dsv.NodeID]string{"n1": "n1:1", "n2": "new.n2:1"})
		time.Sleep(3 * time.Second)
		if !c.pool("n2").Connected("n1") {
			t.Error("they stay apart")
		}
	})
}
