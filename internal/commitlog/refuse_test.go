package commitlog_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/commitlog"
)

// A broker that refuses every record at once is down too, though none waits.
func TestRefusals(t *testing.T) {
	t.Parallel()
	w := embedded(t, commitlog.BrokerConfig{Memory: true})
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	a := w.start()
	for _, down := range []bool{false, true} {
		w.broker.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.UnknownServerError, Count: 1})
		ack := make(chan error, 1)
		if err := a.Append(0, []byte("1"), func(_ int64, err error) { ack <- err }); err != nil {
			t.Fatal(err)
		}
		if err := <-ack; err == nil || a.Down() != down {
			t.Errorf("down %v after %v", a.Down(), err)
		}
	}
	if a.append(0, "0"); a.Down() {
		t.Error("down after an acknowledgement")
	}
}
