package commitlog_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
)

// Who has read a trimmed part goes on, who has not stops, and who asks for the oldest record begins there.
func TestTrim(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	for k := range 5 {
		a.append(0, fmt.Sprint(k))
	}
	a.waitCount(0, 5)
	if err := a.Trim(ctx(t), 0, 3); err != nil {
		t.Fatal(err)
	}
	if at, err := a.Spans(ctx(t), 0); err != nil || at[0].Begin != 3 {
		t.Errorf("it begins at %d, %v", at, err)
	}
	read := a.get(0)[2]
	b := w.open()
	b.read(map[dsv.Partition]commitlog.Cursor{0: {Next: read.Offset + 1, Epoch: read.Epoch, TopicID: a.TopicID(0)}})
	c := w.open()
	c.read(c.FromOldest())
	a.append(0, "5")
	a.waitCount(0, 6)
	for _, n := range []*node{b, c} {
		n.waitCount(0, 3)
		if at := n.get(0)[0].Offset; at != 3 {
			t.Errorf("the first one that it reads is %d", at)
		}
	}
	w.start().waitDiverged(0, "begins at offset 3")
}

// A Kafka with ACLs may not let nodes delete records. They are told which right is missing.
func TestTrimRefused(t *testing.T) {
	w := embedded(t, commitlog.BrokerConfig{Memory: true})
	w.broker.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DeleteRecords}, Err: kerr.TopicAuthorizationFailed, Count: -1})
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	a := w.start()
	a.append(0, "x")
	if err := a.Trim(ctx(t), 0, 1); !errors.Is(err, commitlog.ErrRefused) || !strings.Contains(err.Error(), "Delete on topic "+w.cfg.Cluster+".log") {
		t.Errorf("it says %v", err)
	}
}
