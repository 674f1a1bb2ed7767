package crowd

import (
	"fmt"
	"net"
	"testing"
)

// A flood from many addresses of one IPv6 network closes nobody else's connection.
func TestOneNetworkIsOneStranger(t *testing.T) {
	var c Crowd
	honest, _ := net.Pipe()
	c.Enter(honest, "2001:db8:0:1::1", 4)
	for i := range 10 {
		conn, _ := net.Pipe()
		c.Enter(conn, fmt.Sprint("2001:db8:0:2::", i), 4)
	}
	if !c.Leave(honest) {
		t.Error("the honest connection was closed")
	}
}
