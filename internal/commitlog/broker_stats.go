package commitlog

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// BrokerStats is what a Broker has done since its start.
type BrokerStats struct {
	Connections               int           // open now
	Produces, Fetches, Others uint64        // requests that it has read
	Refused                   uint64        // malformed or forbidden requests, each of which has ended its connection
	ProduceTime               time.Duration // from each produce request to its answer, which includes the sync
}

type brokerCounters struct {
	produces, fetches, others, refused atomic.Uint64
	produceTime                        atomic.Int64
}

// Stats returns the broker's counts. It does not wait for the disk.
func (b *Broker) Stats() BrokerStats {
	c := &b.counters
	stats := BrokerStats{
		Produces:    c.produces.Load(),
		Fetches:     c.fetches.Load(),
		Others:      c.others.Load(),
		Refused:     c.refused.Load(),
		ProduceTime: time.Duration(c.produceTime.Load()),
	}
	for range b.conns.Range {
		stats.Connections++
	}
	return stats
}

// pendingProduce is the newest produce request of a connection. A Log has only one in flight at a time.
type pendingProduce struct {
	correlation uint32
	since       time.Time
}

func (c *brokerConn) countRequest(key kmsg.Key, correlation uint32) {
	switch counters := &c.broker.counters; key {
	case kmsg.Produce:
		counters.produces.Add(1)
		c.produce.Store(&pendingProduce{correlation, time.Now()})
	case kmsg.Fetch:
		counters.fetches.Add(1)
	default:
		counters.others.Add(1)
	}
}

func (c *brokerConn) countResponse(correlation uint32) {
	if p := c.produce.Load(); p != nil && p.correlation == correlation {
		c.broker.counters.produceTime.Add(int64(time.Since(p.since)))
	}
}
