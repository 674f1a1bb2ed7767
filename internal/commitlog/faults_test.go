package commitlog

import (
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ServeCreateTime makes the broker serve records as if their times were the
// producers', as a broker does whose topic was switched to CreateTime. That lasts until end is called.
func (b *Broker) ServeCreateTime() (end func()) {
	type fetch struct {
		conn *brokerConn
		id   any
	}
	var hidden sync.Map // A connection marks only the answers to the fetches that it knows of.
	stop := b.watch(func(kmsg.Request) {
		for _, c := range b.conns.Range {
			conn := c.(*brokerConn)
			for id, version := range conn.fetches.Range {
				hidden.Store(fetch{conn, id}, version)
				conn.fetches.Delete(id)
			}
		}
	}, kmsg.Produce, kmsg.Fetch)
	return func() {
		stop()
		for f, version := range hidden.Range { // Some still wait for records.
			f.(fetch).conn.fetches.Store(f.(fetch).id, version)
		}
	}
}

// watch calls see with each request of these kinds, after the broker has stamped it, until end is called.
func (b *Broker) watch(see func(kmsg.Request), kinds ...kmsg.Key) (end func()) {
	var mu sync.Mutex
	ended := false // A fetch that waits keeps the faults that it began with.
	when := func(req kmsg.Request) bool {
		mu.Lock()
		defer mu.Unlock()
		if !ended {
			see(req)
		}
		return false
	}
	b.cluster.Fault(kfake.Fault{Keys: kinds, TopLevel: true, Count: -1, When: when})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		ended = true
	}
}

// MoveLeaders moves the leadership of every partition of both topics of a
// cluster to another broker; there must be several.
func (b *Broker) MoveLeaders(cfg Config) error {
	if len(b.addrs) < 2 {
		return errors.New("commitlog: one broker has nowhere to move leaders to")
	}
	for _, p := range cfg.all() {
		topic, part, _ := cfg.topic(p)
		to := (b.cluster.LeaderFor(topic, part) + 1) % int32(len(b.addrs))
		if err := b.cluster.MoveTopicPartition(topic, part, to); err != nil {
			return err
		}
	}
	return nil
}

// TakeAnyBatch has the broker take batches that nodes cannot read, as a hostile one would.
func (b *Broker) TakeAnyBatch() {
	b.watch(func(req kmsg.Request) {
		for _, topic := range req.(*kmsg.ProduceRequest).Topics {
			for _, p := range topic.Partitions {
				signBatch(p.Records) // The broker has spoiled the checksum.
			}
		}
	}, kmsg.Produce)
}

// CutConnections closes every connection; answers under way are lost.
func (b *Broker) CutConnections() {
	for _, c := range b.conns.Range {
		_ = c.(*brokerConn).Close()
	}
}
