package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	crowdSize      = 2000
	crowdSecrets   = 5
	crowdLimit     = 90 * time.Second // for all clients of one crowd
	uploaders      = 600
	crowdNamespace = "drill/crowd"
)

// crowdDrill starts thousands of clients at the same instant, as after an outage.
type crowdDrill struct {
	*drill
	paths  []dsv.Path
	config client.Config
}

// crowdResult is what one crowd has cost.
type crowdResult struct {
	took        time.Duration
	connections int   // of the whole machine
	restarts    int64 // of clients after a failed call
}

func (d *drill) crowd() {
	c := &crowdDrill{drill: d}
	var plain, ours crowdResult
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("a namespace has five secrets", c.prepare)
	d.Step("2,000 plain HTTP clients start at once", func(ctx context.Context) (err error) {
		plain, err = c.run(ctx, c.startPlain)
		return err
	})
	d.Step("2,000 Go clients start at once", func(ctx context.Context) (err error) {
		ours, err = c.run(ctx, c.starter(c.config))
		return err
	})
	d.Step("they took less than twice as long, and no call failed", func(context.Context) error {
		ratio := ours.took.Seconds() / plain.took.Seconds()
		if ratio >= 2 || ours.restarts > 0 {
			return fmt.Errorf("%.2f times as long, and %d failed calls", ratio, ours.restarts)
		}
		d.Note("%.2f times", ratio)
		return nil
	})
	d.Step("600 writers of 1 MiB are served or refused, and none times out", c.upload)
	d.Step("2,000 end-to-end clients start at once", func(ctx context.Context) error {
		config, err := d.c.EndToEnd(ctx)
		if err != nil {
			return err
		}
		config.Confirmed = func(client.Confirmation) {}
		_, err = c.run(ctx, c.starter(config))
		return err
	})
	d.Step("all nodes are healthy", d.healthy)
}

func (c *crowdDrill) prepare(ctx context.Context) error {
	token, err := c.c.Token()
	if err != nil {
		return err
	}
	c.config = client.Config{Endpoints: c.c.Endpoints(), Token: token, RootCAs: c.c.Roots().RootCAs}
	for i := range crowdSecrets {
		p, err := dsv.ParsePath(crowdNamespace, fmt.Sprint("K", i))
		if err != nil {
			return err
		}
		if err := c.ledger.Write(ctx, c.clients[0].Create, p, p.String()).Err; err != nil {
			return err
		}
		c.paths = append(c.paths, p)
	}
	return nil
}

// run starts a crowd of programs at once, and each again after a failure. Established clients and status must not fail
// meanwhile.
func (c *crowdDrill) run(ctx context.Context, start func(context.Context) error) (crowdResult, error) {
	opened := openedConnections()
	var restarts, unfinished atomic.Int64
	var lastErr atomic.Pointer[error]
	var programs sync.WaitGroup
	stopBystanders := c.startBystanders(ctx)
	ctx, cancel := context.WithTimeout(ctx, crowdLimit)
	defer cancel()
	began := time.Now()
	for range crowdSize {
		programs.Go(func() {
			for err := start(ctx); err != nil; err = start(ctx) {
				if !sleep.For(ctx, time.Second) {
					unfinished.Add(1)
					return
				}
				restarts.Add(1)
				lastErr.Store(new(err))
			}
		})
	}
	programs.Wait()
	result := crowdResult{time.Since(began), openedConnections() - opened, restarts.Load()}
	longest, err := stopBystanders()
	summary := fmt.Sprintf("%d in %.1f s, with %d connections and %d restarts; others waited %.1f s at most",
		crowdSize-unfinished.Load(), result.took.Seconds(), result.connections, result.restarts, longest.Seconds())
	if last := lastErr.Load(); last != nil {
		summary += fmt.Sprintf("; the last restart followed %v", *last)
	}
	if err != nil || unfinished.Load() > 0 {
		return result, errors.Join(errors.New(summary), err)
	}
	c.Note("%s", summary)
	return result, nil
}

// startBystanders has an established client read and write, and new ones ask for the status. stop returns their longest
// call, and an error if any has failed.
func (c *crowdDrill) startBystanders(ctx context.Context) (stop func() (time.Duration, error)) {
	calls := []func(context.Context, int) error{
		func(context.Context, int) error { return c.ledger.Read(ctx, c.clients[0], c.paths[0]) },
		func(context.Context, int) error { return c.create(ctx, c.clients[0]) },
		func(context.Context, int) error {
			cl, err := client.New(c.config)
			if err != nil {
				return err
			}
			defer cl.Close()
			_, err = cl.Status(ctx)
			return err
		},
	}
	running, cancel := context.WithCancel(ctx)
	timed := &pauses{done: make([]int, len(calls))}
	var workers sync.WaitGroup
	for worker, call := range calls {
		workers.Go(func() { timed.work(running, worker, loadRest, call) })
	}
	return func() (time.Duration, error) {
		cancel()
		workers.Wait()
		return timed.longest, timed.lastErr
	}
}

// starter returns the start of a program that lists the namespace and reads its secrets with a new Go client.
func (c *crowdDrill) starter(config client.Config) func(context.Context) error {
	return func(ctx context.Context) error {
		cl, err := e2e.New(config)
		if err != nil {
			return err
		}
		defer cl.Close()
		if _, err := cl.List(ctx, c.paths[0].NS, nil); err != nil {
			return err
		}
		for _, p := range c.paths {
			found, err := cl.Get(ctx, p, nil)
			if err != nil {
				return err
			}
			if string(found.Value.Reveal()) != p.String() {
				return fmt.Errorf("%v has another value", p)
			}
		}
		return nil
	}
}

// startPlain makes the same requests on one connection to the first node. It has no timeout, and repeats a request that
// is refused for now.
func (c *crowdDrill) startPlain(ctx context.Context) error {
	transport := &http.Transport{TLSClientConfig: c.c.Roots()}
	defer transport.CloseIdleConnections()
	routes := []string{"/secrets"}
	for _, p := range c.paths {
		routes = append(routes, "/secrets/"+p.Key.String())
	}
	for len(routes) > 0 {
		resp, err := c.send(ctx, transport, http.MethodGet, routes[0], "")
		switch {
		case err != nil:
			return err
		case resp.StatusCode == http.StatusOK:
			routes = routes[1:]
		case resp.Header.Get("Retry-After") == "":
			return errors.New(resp.Status)
		default:
			sleep.For(ctx, time.Second)
		}
	}
	return nil
}

// send makes a request about the namespace at the first node, and discards the body of the response.
func (c *crowdDrill) send(ctx context.Context, via http.RoundTripper, method, route, body string) (*http.Response, error) {
	target := c.c.Endpoint(0) + "/v1/ns/" + strings.ReplaceAll(crowdNamespace, "/", "%2F") + route
	req, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+string(c.config.Token.Reveal()))
	req.Header.Set("Content-Type", "application/octet-stream")
	resp, err := via.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return resp, err
}

// upload sends each large write once, and expects a success or a refusal with Retry-After within the time of one try.
func (c *crowdDrill) upload(ctx context.Context) error {
	value := strings.Repeat("v", dsv.MaxValue)
	var served, refused atomic.Int64
	failures := make([]error, uploaders)
	var writers sync.WaitGroup
	began := time.Now()
	for i := range uploaders {
		writers.Go(func() {
			transport := &http.Transport{TLSClientConfig: c.c.Roots(), ResponseHeaderTimeout: client.DefaultAttemptTimeout}
			defer transport.CloseIdleConnections()
			resp, err := c.send(ctx, transport, http.MethodPost, fmt.Sprint("/secrets/LARGE", i), value)
			switch {
			case err != nil:
				failures[i] = err
			case resp.StatusCode == http.StatusCreated:
				served.Add(1)
			case resp.StatusCode == http.StatusTooManyRequests && resp.Header.Get("Retry-After") != "":
				refused.Add(1)
			default:
				failures[i] = errors.New(resp.Status + " " + resp.Header.Get("DSV-Code"))
			}
		})
	}
	writers.Wait()
	summary := fmt.Sprintf("%d served and %d refused in %.1f s", served.Load(), refused.Load(), time.Since(began).Seconds())
	if err := cmp.Or(failures...); err != nil || served.Load() == 0 {
		return errors.Join(errors.New(summary), err)
	}
	c.Note("%s", summary)
	return nil
}

// openedConnections returns how many TCP connections this machine has opened since it started.
func openedConnections() int {
	counters, _ := os.ReadFile("/proc/net/snmp")
	activeOpens := regexp.MustCompile(`Tcp:(?: -?\d+){4} (\d+)`).FindSubmatch(counters)
	if activeOpens == nil {
		return 0
	}
	count, _ := strconv.Atoi(string(activeOpens[1]))
	return count
}
