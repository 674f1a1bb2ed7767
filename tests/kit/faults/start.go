package faults

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/dsvault/dsv/internal/commitlog"
)

// Broker is an embedded broker whose insides and clock a test controls.
type Broker struct {
	*commitlog.Broker
	fake  *kfake.Cluster
	ahead atomic.Int64 // how far its clock is ahead of the machine's, in nanoseconds
}

// StartBroker is commitlog.StartBroker for a Broker.
func StartBroker(cfg commitlog.BrokerConfig) (*Broker, error) { return StartBrokers(cfg, 1) }

// StartBrokers starts n brokers that share one log, so that leaders can move.
func StartBrokers(cfg commitlog.BrokerConfig, n int) (_ *Broker, err error) {
	b := new(Broker)
	cfg.Now = func() time.Time { return time.Now().Add(time.Duration(b.ahead.Load())) }
	cfg.NewCluster = func(opts ...kfake.Opt) (_ *kfake.Cluster, err error) {
		b.fake, err = kfake.NewCluster(append(opts, kfake.NumBrokers(n))...)
		return b.fake, err
	}
	if b.Broker, err = commitlog.StartBroker(cfg); err != nil {
		return nil, err
	}
	return b, nil
}

// Fake returns the kfake cluster that implements the broker.
func (b *Broker) Fake() *kfake.Cluster { return b.fake }

// AdvanceClock puts the broker's clock forward.
func (b *Broker) AdvanceClock(d time.Duration) { b.ahead.Add(int64(d)) }

// CorrectClock undoes all calls of AdvanceClock.
func (b *Broker) CorrectClock() { b.ahead.Store(0) }
