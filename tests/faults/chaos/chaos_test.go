package main

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"reflect"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/need"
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

// TestLinks: the router cuts one direction alone, leaves one end of a connection open, and hangs up.
func TestLinks(t *testing.T) {
	nobody, w, err := os.Pipe()
	must(t, err)
	defer w.Close()
	n, err := newNetwork(nobody, "n1", "n2")
	if err != nil {
		need.Missing(t, "network namespaces: %v", err)
	}
	defer n.close()
	var l net.Listener
	must(t, n.machines[2].Do(func() (err error) { l, err = net.Listen("tcp", address(2).String()+":0"); return err }))
	defer l.Close()
	connect := func() (n1, n2 net.Conn) {
		must(t, n.machines[1].Do(func() (err error) { n1, err = net.Dial("tcp", l.Addr().String()); return err }))
		n2, err := l.Accept()
		must(t, err)
		t.Cleanup(func() { n1.Close(); n2.Close() })
		return n1, n2
	}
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
	fromN1 := func(l link) (end func()) {
		return n.set(func(from, _ string) link { return map[string]link{"n1": l}[from] })
	}

	n1, n2 := connect()
	end := fromN1(link{loss: 1})
	send(n1)
	send(n2)
	expect("the other direction", n1, nil)
	expect("the direction that is cut", n2, os.ErrDeadlineExceeded)
	end()
	expect("after the cut", n2, nil)

	n1, n2 = connect()
	end = fromN1(link{tamper: hangUp})
	send(n1)
	expect("the dialler", n1, io.EOF)
	expect("who was dialled", n2, syscall.ECONNRESET)
	end()

	n1, n2 = connect()
	half := link{tamper: halfOpen()}
	end = n.set(func(string, string) link { return half })
	send(n1)
	expect("the end that is reset", n1, syscall.ECONNRESET)
	send(n2)
	expect("the end that is not told", n2, os.ErrDeadlineExceeded)
	new1, new2 := connect()
	send(new1)
	expect("a new connection", new2, nil)
	end()
	expect("after the fault", n2, syscall.ECONNRESET)
}
