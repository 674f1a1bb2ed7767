package rotation

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
)

// trap stands between a worker and all that it speaks to, and holds back one of its messages. Each request to the
// cluster is a step, up to the one after the publication. So is each write to the database, once the record is stored.
type trap struct {
	at      int         // the step to hold back, from 1
	sprung  chan string // gets the name of that step
	verdict chan bool   // takes whether to deliver it
	relays  sync.WaitGroup

	mu                sync.Mutex
	steps             int
	stored, published bool
	over              bool
}

func newTrap(at int) *trap {
	return &trap{at: at, sprung: make(chan string, 1), verdict: make(chan bool, 1)}
}

// lets counts a message, and reports whether to deliver it. r is nil for a write to the database.
func (p *trap) lets(r *http.Request) bool {
	p.mu.Lock()
	name := "a write to the database"
	counts := !p.over && (r != nil || p.stored)
	if r != nil {
		name = r.Method + " " + r.URL.Path
		p.over = p.published
		p.published = p.published || p.stored && r.Method == http.MethodPut
		p.stored = p.stored || r.Method == http.MethodPut
	}
	if counts {
		p.steps++
	}
	isCaught := counts && p.steps == p.at
	p.mu.Unlock()
	if !isCaught {
		return true
	}
	p.sprung <- fmt.Sprintf("step %d, %s", p.at, name)
	return <-p.verdict
}

// worker returns a dsvctl rotate --now whose messages all pass the trap. Call stop once it has ended.
func (p *trap) worker(d *database, node int) (_ *command, stop func()) {
	api, ca := d.proxy(node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if p.lets(r) {
			node.ServeHTTP(w, r)
		}
	})
	var listeners []net.Listener
	var addresses []string
	for _, address := range d.server.Config.Addresses {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		d.must(err)
		listeners = append(listeners, listener)
		addresses = append(addresses, listener.Addr().String())
		p.relays.Go(func() { p.accept(listener, address) })
	}
	c := d.dsvctl(d.token, "rotate", d.file("trapped.yaml", addresses...), "--now")
	c.Env = append(c.Env, "DSV_ADDR="+strings.TrimPrefix(api.URL, "https://"), "DSV_CA="+ca)
	return c, func() {
		close(p.verdict)
		api.Close()
		for _, listener := range listeners {
			_ = listener.Close()
		}
		p.relays.Wait()
	}
}

func (p *trap) accept(listener net.Listener, address string) {
	for {
		worker, err := listener.Accept()
		if err != nil {
			return
		}
		p.relays.Go(func() { p.relay(worker, address) })
	}
}

func (p *trap) relay(worker net.Conn, address string) {
	defer worker.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	p.relays.Go(func() {
		_, _ = io.Copy(worker, server)
		_ = worker.Close()
	})
	message := make([]byte, 64<<10)
	for {
		n, err := worker.Read(message)
		if err != nil || !p.lets(nil) {
			return
		}
		if _, err := server.Write(message[:n]); err != nil {
			return
		}
	}
}
