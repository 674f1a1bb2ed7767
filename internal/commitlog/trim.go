package commitlog

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/dsvault/dsv"
)

// FromOldest returns the cursors with which Start reads all that is left in the log.
func (l *Log) FromOldest() map[dsv.Partition]Cursor {
	from := map[dsv.Partition]Cursor{}
	for _, p := range l.cfg.all() {
		from[p] = Cursor{Next: Oldest}
	}
	return from
}

// LastBegin is what Inspect or Begin has last heard of where p begins, First before that.
func (l *Log) LastBegin(p dsv.Partition) int64 {
	if begin, ok := l.health.begins.Load(p); ok {
		return begin.(int64)
	}
	return l.First()
}

// Trim deletes the records of p before an offset that is after Begin. Some of them may come back
// when a broker is killed.
//
// Errors: ErrRefused if this process lacks the right, or those of the brokers.
func (l *Log) Trim(ctx context.Context, p dsv.Partition, before int64) error {
	topic, part, _ := l.cfg.topic(p)
	var at kadm.Offsets
	at.AddOffset(topic, part, before-l.First(), -1)
	answers, err := l.adm.DeleteRecords(ctx, at)
	if err == nil {
		err = answers[topic][part].Err
	}
	if err == nil {
		l.health.begins.Store(p, before)
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return notAllowed("Delete on topic " + topic)
	}
	return err
}
