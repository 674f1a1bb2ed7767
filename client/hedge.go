package client

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// tried is the result of sending a call to one endpoint.
type tried struct {
	at     uint32 // the index of the endpoint
	answer *answer
	err    *dsv.Error
}

// tries sends q to each endpoint, beginning at first, for as long as the caller asks for results.
func (c *Client) tries(ctx context.Context, q *call, first uint32) iter.Seq[tried] {
	return func(yield func(tried) bool) {
		isLongPoll := q.op == "watch"
		if c.cfg.HedgeAfter > 0 && q.read && !isLongPoll {
			c.hedge(ctx, q, first, yield)
			return
		}
		for i := range uint32(len(c.endpoints)) {
			if !yield(c.tryAt(ctx, q, first+i)) {
				return
			}
		}
	}
}

func (c *Client) tryAt(ctx context.Context, q *call, at uint32) tried {
	at %= uint32(len(c.endpoints))
	a, err := c.try(ctx, c.endpoints[at], q)
	return tried{at, a, err}
}

// hedge starts the next try when one has failed, or when HedgeAfter has passed. It yields results as they arrive.
func (c *Client) hedge(ctx context.Context, q *call, first uint32, yield func(tried) bool) {
	ctx, cancel := context.WithCancel(ctx)
	total := uint32(len(c.endpoints))
	results := make(chan tried, total)
	var running sync.WaitGroup
	defer func() {
		cancel()
		running.Wait()
		close(results)
		for late := range results {
			if late.answer != nil {
				clear(late.answer.body) // It may hold a value.
			}
		}
	}()
	for started, ended := uint32(0), uint32(0); ended < total; {
		var overdue <-chan time.Time
		if started < total {
			own := *q
			own.header = q.header.Clone()
			at := first + started
			running.Go(func() { results <- c.tryAt(ctx, &own, at) })
			started++
			overdue = time.After(c.cfg.HedgeAfter)
		}
		select {
		case <-overdue:
		case result := <-results:
			ended++
			if !yield(result) {
				return
			}
		}
	}
}
