package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/history"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

// Twenty keys are written at a time. A key gives way to a new one after some writes, and is only read
// from then on: the time that porcupine needs doubles with each unknown outcome.
const (
	liveKeys    = 20
	mostWrites  = 60
	mostUnknown = 4
)

// throttledPause is how long a throttled client waits between two requests.
const throttledPause = 100 * time.Millisecond

// What the tally calls the figures that the verdict needs.
const (
	answers      = "answers"
	acknowledged = "writes acknowledged"
	readBack     = "versions read back"
)

// key is a secret with the numbers of its writes.
type key struct {
	path    dsv.Path
	writes  int // but those without effect
	unknown int
}

// load is the clients.
type load struct {
	at        []*client.Client
	history   *history.Recorder
	ledger    ledger.Ledger
	tally     *tally
	readOnly  atomic.Bool
	throttled atomic.Bool
	writing   atomic.Int32        // clients that may be writing
	waiting   [nodes]atomic.Int32 // requests under way

	mu   sync.Mutex
	keys []*key
	live [liveKeys]*key
}

func newLoad(at []*client.Client, t *tally) *load {
	return &load{at: at, history: history.New(), tally: t}
}

// start lets clients ask until stop, which waits for their last answers.
func (l *load) start(ctx context.Context, seed uint64, clients int, fail func(error)) (stop func()) {
	var stopped atomic.Bool
	var wg sync.WaitGroup
	for c := range clients {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(100+c)))
			usual := map[history.Kind]time.Duration{}
			for n := 0; !stopped.Load() && ctx.Err() == nil; n++ {
				if err := l.ask(ctx, r, c, n, usual); err != nil {
					fail(err)
				}
				if l.throttled.Load() {
					sleep.For(ctx, throttledPause)
				}
			}
		})
	}
	return func() { stopped.Store(true); wg.Wait() }
}

// throttleAfter slows the clients down after a delay, until release is called.
func (l *load) throttleAfter(ctx context.Context, delay time.Duration) (release func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { l.throttled.Store(sleep.For(ctx, delay)) })
	return func() {
		cancel()
		wg.Wait()
		l.throttled.Store(false)
	}
}

// ask does request n of client c. usual is how long its last answer of each kind took.
func (l *load) ask(ctx context.Context, r *rand.Rand, c, n int, usual map[history.Kind]time.Duration) error {
	k, old := l.draw(r)
	in := history.Random(r, k.path.String())
	l.writing.Add(1) // before readOnly is read, so that who has set it misses no write
	// Each fifth client only reads. Else all would soon wait for writes, and nobody would read while these cannot be done.
	for (old || c%5 == 4 || l.readOnly.Load()) && !reads(in) {
		in = history.Random(r, in.Key)
	}
	if reads(in) {
		l.writing.Add(-1)
	} else {
		defer l.writing.Add(-1)
		in.Value = fmt.Sprintf("v-%d-%d", c, n)
	}
	// Of two nodes the less busy one is asked, or all clients would soon wait for one that hangs.
	node := r.IntN(nodes)
	if other := r.IntN(nodes); l.waiting[other].Load() < l.waiting[node].Load() {
		node = other
	}
	l.waiting[node].Add(1)
	asking, abort := context.WithCancel(ctx)
	defer abort()
	if r.IntN(20) == 0 { // the client closes its connection in the middle
		defer time.AfterFunc(time.Duration(r.Float64()*float64(usual[in.Kind])), abort).Stop()
	}
	var err error
	began := time.Now()
	out := l.history.Do(c, in, func() (out history.Output) {
		out, err = history.Execute(asking, l.at[node], k.path, in)
		return out
	})
	l.waiting[node].Add(-1)
	if !reads(in) {
		l.ledger.Add(ledger.Write{Path: k.path, Value: in.Value, Delete: in.Kind == history.Delete, Result: ledger.ResultOf(err), Version: out.Version, Err: err})
	}
	switch e := dsv.AsError(err); {
	case out.Outcome != history.Unknown && out.Outcome != history.NoEffect:
		usual[in.Kind] = min(time.Since(began), time.Second)
		l.tally.add(answers, 1)
		if out.Outcome == history.OK && !reads(in) {
			l.tally.add(acknowledged, 1)
		}
	case out.Outcome == history.Unknown && e.Kind != dsv.KindUnknownOutcome:
		return fmt.Errorf("%s gave an answer that must not be: %d %s: %w", name(node), e.Kind.Status(), e.Code, err)
	case asking.Err() != nil && e.Code == client.CodeUnreachable:
		l.tally.add("requests aborted", 1)
	default:
		l.tally.add("requests ended by "+string(e.Code), 1)
		sleep.For(ctx, 40*time.Millisecond)
	}
	if !reads(in) && out.Outcome != history.NoEffect {
		l.wrote(k, out)
	}
	return nil
}

func reads(in history.Input) bool { return in.Kind == history.Get || in.Kind == history.GetVersion }

// draw picks a key. Few get most of the requests; each tenth request reads any key that ever was.
func (l *load) draw(r *rand.Rand) (_ *key, old bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.IntN(10) == 0 && len(l.keys) > 0 {
		return pick(r, l.keys), true
	}
	slot := r.IntN(1 + r.IntN(liveKeys))
	if k := l.live[slot]; k == nil || k.writes >= mostWrites || k.unknown >= mostUnknown {
		l.live[slot] = &key{path: mustPath(fmt.Sprint("chaos/", slot), fmt.Sprint("KEY-", len(l.keys)))}
		l.keys = append(l.keys, l.live[slot])
	}
	return l.live[slot], false
}

func (l *load) wrote(k *key, out history.Output) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k.writes++
	if out.Outcome == history.Unknown {
		k.unknown++
		l.tally.add("writes of unknown outcome", 1)
	}
}

func mustPath(ns, key string) dsv.Path {
	p, err := dsv.ParsePath(ns, key)
	if err != nil {
		panic(err)
	}
	return p
}
