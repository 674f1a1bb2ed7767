package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

// These two drills print figures for docs/design/performance.md. They need a quiet machine, so CI plays neither.

// repairEmptyDisk: a node starts with an empty disk, while a program reads.
func (d *drill) repairEmptyDisk() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored in batches", func(ctx context.Context) error {
		err := d.batches(ctx)
		all := d.acknowledged()
		seen := 0
		d.ledger.Remove(func(ledger.Write) bool {
			seen++
			return seen%max(all/(5*enough), 1) != 0
		})
		d.Note("%d, of which %d are read from here on", all, d.acknowledged())
		return err
	})
	d.Step("all nodes are healthy", d.healthy)
	d.reads(alone, idle)
	d.reads("while n3 starts with an empty disk, until it is whole", func(ctx context.Context) error {
		return cmp.Or(d.emptyDisk(ctx, 2), d.healthy(ctx))
	})
	d.reads(alone, idle)
	d.Step("all reads of a kind together", d.ratios)
	d.Step("n4 and n5 are off, and the secrets are read", d.readThree)
	d.Step("all nodes are back, and healthy", d.healthy)
}

// flood: an unauthenticated client and the least token hold connections to n1, while a program reads through it. The former
// comes to each of its ports, and to a keeper. It fails if the p99 of reads doubles, or if memory is not flat.
func (d *drill) flood() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	var least auth.Token
	d.Step("a token may read one namespace", func(ctx context.Context) (err error) {
		least, err = d.c.Issue(ctx, d.nodes[0], auth.TokenRequest{Name: "least", Prefixes: []string{"other"}, Verbs: []string{"read"}})
		return err
	})
	addr := func(port string) string {
		t := d.c.Topology()
		at := func(port int) string { return net.JoinHostPort(t.Nodes[0].Host, fmt.Sprint(port)) }
		return map[string]string{"API": at(t.Nodes[0].Ports.API), "peer": at(t.Nodes[0].Ports.Peer), "gossip": at(t.Nodes[0].Ports.Gossip), "keeper": t.Keepers.Keepers[0].Addr}[port]
	}
	d.reads(alone, idle)
	var peaks [][2]int
	for range 5 { // in turn: the quiet p99 itself moves by a factor of two within a minute
		for _, port := range []string{"API", "peer", "gossip", "keeper"} {
			d.reads("while a stranger opens 10,000 connections to the "+port+" port", func(ctx context.Context) error { return flooder(ctx, addr(port), 10_000, "") })
		}
		d.reads("while the token begins 1,100 requests that never end", func(ctx context.Context) error {
			return flooder(ctx, addr("API"), 1100, fmt.Sprintf("POST /v1/ns/other/batch HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n"+
				"Content-Type: application/json\r\nContent-Length: 1000000\r\n\r\n{", least.Text().Reveal()))
		})
		d.reads(alone, idle)
		d.Step("the most memory so far", func(context.Context) error {
			peaks = append(peaks, [2]int{peak(d.c.Node(0).PID()), peak(d.c.Keeper(0).PID())})
			d.Note("n1 and k1 have taken %v MiB", peaks[len(peaks)-1])
			return nil
		})
	}
	d.Step("all reads of a kind together", d.ratios)
	d.Step("no p99 has doubled, and the last three turns have added less than a quarter to the memory", func(context.Context) (err error) {
		for kind, took := range d.took {
			if p99(took) >= 2*p99(d.took[alone]) {
				err = errors.Join(err, fmt.Errorf("reads are too slow %s", kind))
			}
		}
		for i, early := range peaks[1] {
			if peaks[4][i] >= early*5/4 {
				err = errors.Join(err, fmt.Errorf("memory grows: %v", peaks))
			}
		}
		return err
	})
}

// peak returns the most memory that a process has had resident, in MiB.
func peak(pid int) (size int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &size)
	return size >> 10
}

const alone = "alone"

func p99(took []time.Duration) time.Duration {
	slices.Sort(took)
	return took[len(took)*99/100]
}

func (d *drill) ratios(context.Context) error {
	text := ""
	for _, kind := range slices.Sorted(maps.Keys(d.took)) {
		text += fmt.Sprintf("\n\tp99 %v, %.2f times the quiet one: %s", p99(d.took[kind]), float64(p99(d.took[kind]))/float64(p99(d.took[alone])), kind)
	}
	d.Note("%s", text)
	return nil
}

var connections = flag.Int("hold", 0, "only for the drill flood, which starts this program again as its attacker")

// flooder runs hold in a process that gets only idle time. An attacker has a machine of his own: his
// half of each handshake must not be timed as the node's, nor hold up the reader's goroutines.
func flooder(ctx context.Context, addr string, n int, request string) error {
	cmd := exec.CommandContext(ctx, "chrt", "--idle", "0", os.Args[0], "-hold", fmt.Sprint(n), addr)
	cmd.Stdin, cmd.Stderr = strings.NewReader(request), os.Stderr
	return cmd.Run()
}

// hold opens n connections within three seconds, and keeps them a while. Each one sends what
// standard input has, over TLS; if that is nothing, it stays silent.
func hold(n int, addr string) error {
	request, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	from := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	began := time.Now()
	for i := range n {
		time.Sleep(time.Until(began.Add(3 * time.Second * time.Duration(i) / time.Duration(n))))
		conn, err := from.Dial("tcp", addr)
		if err != nil {
			return err
		}
		defer conn.Close()
		if len(request) == 0 {
			continue
		}
		if _, err := tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).Write(request); err != nil {
			return err
		}
	}
	time.Sleep(4 * time.Second)
	return nil
}

func idle(context.Context) error {
	time.Sleep(8*time.Second + time.Duration(*secrets)*22*time.Microsecond) // the longer the work, the more the machine changes meanwhile
	return nil
}

// reads adds a step: one client reads through n1 until work ends, 200 times a second at most. No read may fail.
func (d *drill) reads(kind string, work func(context.Context) error) {
	d.Step("reads "+kind, func(ctx context.Context) error {
		paths, done := slices.Collect(maps.Keys(d.ledger.Values())), make(chan error, 1)
		go func() { done <- work(ctx) }()
		var took []time.Duration
		for i := 0; i == 0 || len(done) == 0; i++ {
			began := time.Now()
			if _, err := d.nodes[0].Get(ctx, paths[i%len(paths)], nil); err != nil {
				return err
			}
			took = append(took, time.Since(began).Round(10*time.Microsecond))
			time.Sleep(5*time.Millisecond - time.Since(began))
		}
		slices.Sort(took)
		d.Note("p50 %v, p99 %v of %d", took[len(took)/2], p99(took), len(took))
		d.took[kind] = append(d.took[kind], took...)
		return <-done
	})
}
