package rotation

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
)

// step is a message of a worker: a request to the cluster, or a write to the database after that request. How many
// writes there are depends on how the kernel joins them.
type step struct {
	request, write int
	name           string
}

func (s step) String() string { return fmt.Sprintf("step %d.%d, %s", s.request, s.write, s.name) }

func (s step) isBefore(other step) bool {
	return cmp.Or(s.request-other.request, s.write-other.write) < 0
}

// trap stands between a worker and all that it speaks to, and holds back one of its messages. The steps end with the
// request after the publication. Writes to the database count once the record is stored.
type trap struct {
	at      step      // The first message from this one on is held back.
	sprung  chan step // gets that message
	verdict chan bool // takes whether to deliver it
	relays  sync.WaitGroup

	mu     sync.Mutex
	last   step
	writes int // to the cluster: of the record, and then of the secret
	over   bool
}

func newTrap(at step) *trap {
	return &trap{at: at, sprung: make(chan step, 1), verdict: make(chan bool, 1)}
}

// lets counts a message, and reports whether to deliver it. r is nil for a write to the database.
func (p *trap) lets(r *http.Request) bool {
	p.mu.Lock()
	counts := !p.over && (r != nil || p.writes > 0)
	if r == nil {
		p.last = step{p.last.request, p.last.write + 1, "a write to the database"}
	} else {
		p.last = step{p.last.request + 1, 0, r.Method + " " + r.URL.Path}
		p.over = p.over || p.writes == 2
		if r.Method == http.MethodPut {
			p.writes++
		}
	}
	message := p.last
	isCaught := counts && !message.isBefore(p.at)
	p.over = p.over || isCaught
	p.mu.Unlock()
	if !isCaught {
		return true
	}
	p.sprung <- message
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

// accept relays the connections to one address. The first after the record is stored makes the change.
// The others test and inspect, which changes no password, so only their first write is a step.
func (p *trap) accept(listener net.Listener, address string) {
	for n := 0; ; {
		worker, err := listener.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		if p.writes > 0 {
			n++
		}
		p.mu.Unlock()
		isChange := n == 1
		p.relays.Go(func() { p.relay(worker, address, isChange) })
	}
}

func (p *trap) relay(worker net.Conn, address string, isChange bool) {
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
	for isStep := true; ; isStep = isChange {
		n, err := worker.Read(message)
		if err != nil || isStep && !p.lets(nil) {
			return
		}
		if _, err := server.Write(message[:n]); err != nil {
			return
		}
	}
}
