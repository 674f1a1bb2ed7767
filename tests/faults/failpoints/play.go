package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/tests/faults/failpoints/fail"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

// stage is a cluster on which one case after the other is played.
type stage struct {
	*cluster.Cluster
	at     []*client.Client // by node; they try once
	shards int64            // that each node has of the cases before

	// Of the case that runs:
	no500  bool // else a request may panic, or get an error that no real step returns
	path   dsv.Path
	armed  []func() error // each says if its point is not hit yet
	ledger ledger.Ledger
}

func start(ctx context.Context, dir, bin string) (*stage, error) {
	ctx, cancel := context.WithTimeout(ctx, 2**patience)
	defer cancel()
	c, err := cluster.Start(ctx, cluster.Options{Dir: dir, Bin: bin})
	if err != nil {
		return nil, err
	}
	s := &stage{Cluster: c}
	if err := s.connect(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return s, nil
}

// connect makes a client for each node of today.
func (s *stage) connect() error {
	token, err := s.Token()
	s.at = make([]*client.Client, s.Nodes())
	for i := 0; i < s.Nodes() && err == nil; i++ {
		s.at[i], err = client.New(client.Config{Endpoints: []string{s.Endpoint(i)}, Token: token, CAFile: s.Layout().CACert(),
			Once: true, Timeout: 2 * fail.Sleep, AttemptTimeout: 2 * fail.Sleep})
	}
	return err
}

// play writes one secret before the hit, into it, while it lasts, and after it. Then it checks.
func (s *stage) play(ctx context.Context, t trial) (err error) {
	victim := map[string]int{"gateway": 0, "holder": 1}[t.role]
	node := s.Node(victim)
	s.armed = nil
	s.ledger = ledger.Ledger{}
	s.no500 = t.action == "exit" || t.action == "sleep"
	if s.path, err = dsv.ParsePath(t.String(), "KEY"); err != nil {
		return err
	}
	if err := errors.Join(within(ctx, func() error { return s.write(ctx, 0) }), within(ctx, func() error { return s.whole(ctx, -1) })); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	if err := s.arm(t, victim, t.name, t.action); err != nil {
		return err
	}
	told := make(chan error, 1)
	go func() { told <- s.tell(ctx, t, victim) }()
	if err := within(ctx, s.said(victim, "hit", t.String())); err != nil {
		return errors.Join(err, <-told)
	}
	_ = s.write(ctx, 4)
	if err := <-told; err != nil {
		return err
	}
	switch {
	case t.action == "sleep":
		err = within(ctx, s.said(victim, "woke", t.String()))
	case t.ends:
		err = within(ctx, node.Start) // which refuses while the process runs
	}
	if err != nil {
		return err
	}
	if err := within(ctx, func() error { return s.write(ctx, victim) }); err != nil {
		return fmt.Errorf("a write after the fault: %w", err)
	}
	return s.check(ctx)
}

// within asks again and again until f has nothing to say.
func within(ctx context.Context, f func() error) error { return cluster.Retry(ctx, *patience, f) }

// arm arms a point of one node.
func (s *stage) arm(t trial, node int, point hook.Point, action string) error {
	name := t.String()
	if point != t.name {
		name = t.String() + " needs " + string(point) + "/" + action
	}
	s.armed = append(s.armed, s.said(node, "hit", name))
	file := fail.File(s.Layout().NodeConfig(s.NodeID(node)), point)
	return errors.Join(os.WriteFile(file+".new", []byte(name), 0o600), os.Rename(file+".new", file))
}

// said returns a question: has a node printed this line?
func (s *stage) said(node int, verb, name string) func() error {
	return func() error {
		if !s.Node(node).HasPrinted(verb + " " + name + "\n") {
			return fmt.Errorf("%s has never said %q", s.NodeID(node), verb+" "+name)
		}
		return nil
	}
}

// tell does what leads to the point.
func (s *stage) tell(ctx context.Context, t trial, victim int) (err error) {
	switch t.story {
	case restarted:
		return errors.Join(s.Node(victim).Kill(), s.Node(victim).Start())
	case destroyed:
		return s.destroy(ctx)
	case grouped:
		s.writeInGroups(ctx)
		return nil
	case refused:
		err = errors.Join(s.arm(t, 2, hook.BeforeStore, "drop"), s.arm(t, 3, hook.BeforeStore, "drop"))
	case orphaned:
		err = s.arm(t, 0, hook.BeforeCommit, "drop")
	case missed:
		err = s.arm(t, victim, hook.BeforeStore, "drop")
	}
	// A holder whose shard comes after COMMIT stages nothing. Then it takes another write.
	for try := 0; err == nil && try < 10; try++ {
		if s.write(ctx, 0) != nil && t.story == missed { // it may have left no hole
			err = s.arm(t, victim, hook.BeforeStore, "drop")
		} else if cluster.Retry(ctx, 2*time.Second, s.armed[len(s.armed)-1]) == nil {
			break
		}
	}
	return err
}

// writeInGroups sends bursts of writes through the gateway until the point is hit. Timing decides which form a group.
func (s *stage) writeInGroups(ctx context.Context) {
	hit := s.armed[0]
	for range 20 {
		var burst sync.WaitGroup
		for range 6 {
			burst.Go(func() { _ = s.put(ctx, s.at[0]) })
		}
		burst.Wait()
		if cluster.Retry(ctx, time.Second/2, hit) == nil {
			return
		}
	}
}

// destroy writes five versions of another secret, and destroys them. The count of shards tells if they go.
func (s *stage) destroy(ctx context.Context) error {
	path, err1 := dsv.ParsePath(s.path.NS.String(), "GONE")
	cl, err2 := s.Client(0)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	defer cl.Close()
	for range 5 {
		if _, err := cl.Put(ctx, path, dsv.SecretOf([]byte(rand.Text())), nil); err != nil {
			return err
		}
	}
	_, err := cl.DestroyAll(ctx, path, nil)
	return err
}

// write writes a new value through a node, and notes the answer.
func (s *stage) write(ctx context.Context, node int) error {
	limited, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	if err := s.WaitReady(limited, node); err != nil {
		return err
	}
	return s.put(ctx, s.at[node])
}

func (s *stage) put(ctx context.Context, cl *client.Client) error {
	return s.ledger.Write(ctx, cl.Put, s.path, strings.Repeat(rand.Text(), 3)).Err
}
