package dial

import (
	"context"
	"io"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// nameServer answers each question for an IPv4 address with 127.0.0.x, after a delay. x = 0 means that the name is unknown.
type nameServer struct {
	delay atomic.Int64
	x     atomic.Uint32
}

func (s *nameServer) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe() // the resolver speaks on it as on TCP (RFC 1035, 4.2.2)
	go func() {
		defer ours.Close()
		var size [2]byte
		_, _ = io.ReadFull(ours, size[:])
		q := make([]byte, size[1])
		if _, err := io.ReadFull(ours, q); err != nil || len(q) == 0 {
			return
		}
		end := 12
		for q[end] != 0 {
			end += int(q[end]) + 1
		}
		time.Sleep(time.Duration(s.delay.Load()))
		a := append([]byte{q[0], q[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, q[12:end+5]...)
		if x := byte(s.x.Load()); x == 0 {
			a[3] |= 3
		} else if q[end+2] == 1 {
			a = append(a, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, x)
			a[7] = 1
		}
		_, _ = ours.Write(append([]byte{0, byte(len(a))}, a...))
	}()
	return theirs, nil
}

func TestSlowNameServers(t *testing.T) {
	defer func(resolver *net.Resolver) { net.DefaultResolver = resolver }(net.DefaultResolver)
	// The first lookup makes channels that package net keeps, and those must not belong to a bubble.
	_, _ = (&net.Resolver{PreferGo: true, Dial: new(nameServer).dial}).LookupHost(t.Context(), "broker.example.")
	synctest.Test(t, testSlowNameServers)
}

func testSlowNameServers(t *testing.T) {
	var server nameServer
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: server.dial}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	reaches := func() bool { // in as much time as a broker of Kafka has
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c, err := Func(nil).TCP(ctx, "broker.example.:"+strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
		return err == nil && c.Close() == nil
	}
	server.x.Store(1)
	server.delay.Store(int64(2 * time.Second))
	if reaches() {
		t.Fatal("the name server is not slow: this shows nothing")
	}
	for tries := 0; !reaches(); tries++ {
		if tries == 10 {
			t.Fatal("no dial waits long enough, and none learns from an earlier one")
		}
	}
	server.delay.Store(int64(3 * time.Second))
	time.Sleep(2500 * time.Millisecond) // a dial can join a question that is under way
	if !reaches() {
		t.Error("the last address is not used")
	}
	server.delay.Store(0)
	for _, x := range []uint32{2, 0} { // nobody listens there; the name is gone
		server.x.Store(x)
		time.Sleep(3500 * time.Millisecond)
		if reaches() {
			t.Errorf("the name server answers %d at once, and the old address is used", x)
		}
	}
}
