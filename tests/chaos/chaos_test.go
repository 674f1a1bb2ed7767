package main

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/dev"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestPlans: a seed gives one plan, which comes back whole from its file; and every kind is drawn.
func TestPlans(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(20) {
		a, b, read := plan{Seed: seed, Kafka: 3, Disks: true}, plan{Seed: seed, Kafka: 3, Disks: true}, plan{}
		must(t, errors.Join(a.draw(nil, 2*time.Minute, time.Minute), b.draw(nil, 2*time.Minute, time.Minute)))
		text, err := json.Marshal(a)
		must(t, errors.Join(err, json.Unmarshal(text, &read)))
		if !reflect.DeepEqual(a, b) || !reflect.DeepEqual(a, read) {
			t.Fatalf("seed %d:\n%v\n%v\n%v", seed, a, b, read)
		}
		for _, f := range a.Faults {
			seen[f.Kind] = true
		}
	}
	if len(seen) != len(kinds) {
		t.Errorf("only these are drawn: %v", seen)
	}
}

// TestLinks: the network knows who dials, cuts one direction alone, and leaves one end open.
func TestLinks(t *testing.T) {
	n := newNetwork()
	defer n.close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	ports, err := dev.FreePorts(1)
	must(t, err)
	front := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: ports[0]}
	must(t, n.front("n2 peer", front.String(), l.Addr().String()))
	must(t, n.watch(func(int) int { return os.Getpid() })) // so this process is n1
	n1, err := net.DialTCP("tcp", nil, front)
	must(t, err)
	defer n1.Close()
	if socketOf(n1.LocalAddr().(*net.TCPAddr), front) == "" {
		t.Skip("this kernel does not tell of sockets")
	}
	n2, err := l.Accept()
	must(t, err)
	defer n2.Close()
	send := func(c net.Conn) { _, err := c.Write([]byte{1}); must(t, err) }
	expect := func(what string, c net.Conn, want error) {
		t.Helper()
		limit := time.Minute
		if want == os.ErrDeadlineExceeded {
			limit = 200 * time.Millisecond
		}
		must(t, c.SetReadDeadline(time.Now().Add(limit)))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Fatalf("%s: %v, want %v", what, err, want)
		}
	}

	n.set(func(from, to string) link { return link{cut: from == "n1" && to == "n2"} })
	send(n1)
	send(n2)
	expect("the other direction", n1, nil)
	expect("the direction that is cut", n2, os.ErrDeadlineExceeded)
	n.set(nil)
	expect("after the cut", n2, nil)

	c := n.connections()[0]
	c.halfOpen(0)
	expect("the end that is closed", n1, io.EOF)
	expect("the end that is not told", n2, os.ErrDeadlineExceeded)
	c.close()
	expect("after the fault", n2, io.EOF)
}
