package commitlog

import "errors"

// ServeCreateTime makes the broker serve records as if their times were the
// producers', as a broker does whose topic was switched to CreateTime.
func (b *Broker) ServeCreateTime(on bool) { b.odd.Store(on) }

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
func (b *Broker) TakeAnyBatch() { b.lax.Store(true) }

// CutConnections closes every connection; answers under way are lost.
func (b *Broker) CutConnections() {
	for _, c := range b.conns.Range {
		_ = c.(*brokerConn).Close()
	}
}
