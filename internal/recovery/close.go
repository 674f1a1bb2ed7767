package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// mayClose answers Client.MayClose.
func (s *Source) mayClose() error {
	if err := s.appendEverywhere(10*time.Second, meta.BarrierRecord()); err != nil {
		return err
	}
	return s.Replica.CanApply()
}

// closeLog reads a CONFIG from conn, and appends it to every partition if it does nothing but close the log. All nodes
// stop at that record, so what they have then is everything that was ever acknowledged.
func (s *Source) closeLog(conn io.Reader) error {
	last := new(metapb.Config)
	if err := readMessage(conn, last); err != nil {
		return err
	}
	var configs []*metapb.Config
	err := store.View(context.Background(), s.Store, func(tx store.Txn) (err error) {
		configs, err = control.Configs(tx)
		return err
	})
	if err != nil {
		return err
	}
	if !onlyCloses(configs, last) {
		return errors.New("this CONFIG does more than close the log, or this node has not read the one before it")
	}
	// The earlier CONFIGs go first, in case a partition lacks one. A partition that has one already ignores the copy.
	records := lists.Map(append(configs, last), func(c *metapb.Config) *metapb.Record {
		return &metapb.Record{Body: &metapb.Record_Config{Config: c}}
	})
	return s.appendEverywhere(time.Minute, records...)
}

// onlyCloses reports whether last follows the newest open one of configs, closes the log, and changes nothing else.
// Any other change must need the log key and access to Kafka, in addition to an operator key.
func onlyCloses(configs []*metapb.Config, last *metapb.Config) bool {
	var want meta.Config
	for _, record := range configs {
		next, _ := meta.Accept(want, record)
		closedAlready := next.Closed && record == configs[len(configs)-1]
		if !closedAlready {
			want = next
		}
	}
	got, void := meta.Accept(want, last)
	want.Epoch = got.Epoch
	want.Sum = got.Sum
	want.Starts = nil
	want.Closed = true
	return void == "" && reflect.DeepEqual(got, want)
}

// maxUnacknowledged is how many records appendEverywhere leaves waiting before it goes on to the next partition. The
// log buffers only 64 MiB, and a CONFIG grows with the number of partitions.
const maxUnacknowledged = 256

// appendEverywhere appends records to each partition that this node still reads, and waits for the acknowledgements.
// timeout bounds each wait.
func (s *Source) appendEverywhere(timeout time.Duration, records ...*metapb.Record) error {
	if s.Replica == nil {
		return ErrStoreNotOpen
	}
	acks := make(chan error, (s.Partitions+1)*len(records))
	pending := 0
	awaitAllBut := func(left int) error {
		deadline := time.After(timeout)
		for ; pending > left; pending-- {
			select {
			case err := <-acks:
				if err != nil {
					return err
				}
			case <-deadline:
				return errors.New("some partitions take no records")
			}
		}
		return nil
	}

	for i := range s.Partitions + 1 {
		p := PartitionAt(i, s.Partitions)
		for _, record := range records {
			err := s.Replica.Append(p, record, func(_ int64, err error) { acks <- err })
			if errors.Is(err, commitlog.ErrDiverged) || errors.Is(err, state.ErrLogClosed) {
				break // This node no longer reads the partition. If other nodes do, they close it.
			}
			if err != nil && !s.Host.Follows() {
				return nil // The node has read the end that another node has appended.
			}
			if err != nil {
				return fmt.Errorf("%s: %w", state.PartitionName(p), err)
			}
			pending++
		}
		if err := awaitAllBut(maxUnacknowledged); err != nil {
			return err
		}
	}
	return awaitAllBut(0)
}
