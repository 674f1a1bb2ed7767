package rescue

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/store"
)

// close appends the CONFIG that somebody sends to every partition, if it only closes the log. All nodes stop
// there, so what they have then is all that was ever acknowledged.
func (s *Source) close(conn io.Reader) error {
	last := new(metapb.Config)
	if err := readMessage(conn, last); err != nil {
		return err
	}
	if s.Append == nil {
		return ErrNotOpen
	}
	var configs []*metapb.Config
	if err := view(context.Background(), s.Store, func(tx store.Txn) (err error) {
		configs, err = replica.Configs(tx)
		return err
	}); err != nil {
		return err
	}
	if !onlyCloses(configs, last) {
		return errors.New("this CONFIG does more than close the log, or this node has not read the one before it")
	}
	done, sent := make(chan error, (s.Partitions+1)*(len(configs)+1)), 0
	for p := range s.Partitions + 1 {
		id := PartitionAt(p, s.Partitions)
		for _, c := range append(configs, last) { // a CONFIG that a partition has already is void there
			err := s.Append(id, &metapb.Record{Body: &metapb.Record_Config{Config: c}}, func(_ int64, err error) { done <- err })
			if errors.Is(err, commitlog.ErrDiverged) || errors.Is(err, replica.ErrEnded) {
				break // this node reads it no more, and others close it if they do
			}
			if err != nil && !s.Follows() { // it has read the end that another node has appended
				return nil
			}
			if err != nil {
				return fmt.Errorf("close partition %d of the log: %w", p, err)
			}
			sent++
		}
	}
	var errs []error
	for range sent {
		errs = append(errs, <-done)
	}
	return errors.Join(errs...)
}

// onlyCloses reports whether last follows the newest open one of configs, closes the log, and changes nothing
// else. Any other change takes the log key and reach to Kafka, beside a key of the operator.
func onlyCloses(configs []*metapb.Config, last *metapb.Config) bool {
	var want meta.Config
	for _, pb := range configs {
		if next, _ := meta.Accept(want, pb); !next.Closed || pb != configs[len(configs)-1] {
			want = next
		}
	}
	got, void := meta.Accept(want, last)
	want.Epoch, want.Sum, want.Places, want.Closed = got.Epoch, got.Sum, nil, true
	return void == "" && reflect.DeepEqual(got, want)
}
