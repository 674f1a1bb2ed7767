package limit

import (
	"fmt"
	"net"
	"testing"
)

// A flood from many addresses of one IPv6 network closes nobody else's connection.
func TestOneNetworkIsOneOrigin(t *testing.T) {
	var c Conns
	honest, _ := net.Pipe()
	c.Add(honest, "2001:db8:0:1::1", 4)
	for i := range 10 {
		conn, _ := net.Pipe()
		c.Add(conn, fmt.Sprint("2001:db8:0:2::", i), 4)
	}
	if !c.Remove(honest) {
		t.Error("the honest connection was closed")
	}
}

// Of those who have the most, the oldest connection goes. Who has gone is forgotten.
func TestTheLoudestLosesHisOldest(t *testing.T) {
	var c Conns
	var conns []net.Conn
	for _, from := range []string{"a", "b", "c", "c", "b", "d", "e"} {
		conn, _ := net.Pipe()
		conns = append(conns, conn)
		c.Add(conn, from, 4)
	}
	for i, want := range []bool{false, false, false, true, true, true, true} {
		if c.Remove(conns[i]) != want {
			t.Errorf("connection %d is there: %v", i, !want)
		}
	}
	if len(c.count.byCaller) > 0 {
		t.Errorf("nobody is there, and these are counted: %v", c.count.byCaller)
	}
}
