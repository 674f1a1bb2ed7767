package state

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// ErrLogClosed refuses a record after the end of a closed log, because nobody would read it.
var ErrLogClosed = errors.New("replica: the log is closed")

// maxSkew is how far the times of replayed records may be ahead of this machine's clock, and how far they may step back
// in total. Nobody has signed those times, and the clocks of the log follow them.
const maxSkew = 10 * time.Minute

// Replay applies records to the snapshot in a store, with all the checks that a node makes. The records and the
// snapshot may both be forged.
func Replay(ctx context.Context, st store.Store, records []meta.Input) (err error) {
	defer func() {
		// The state machine trusts its rows, so forged ones can make it panic.
		if fault := recover(); fault != nil {
			err = fmt.Errorf("%w: %v", meta.ErrCorrupt, fault)
		}
	}()
	var steppedBack int64
	for _, in := range records {
		err := store.Transact(ctx, st, store.ReadWrite, store.Txn.CommitNoSync, func(tx store.Txn) error {
			conf, head, err := readConfigAndHead(tx, in.Partition)
			if err != nil {
				return err
			}
			if conf.Closed && int64(conf.Generation) == in.Offset/dsv.LogPlaces {
				return ErrLogClosed
			}
			steppedBack += max(0, head.AppendTime-meta.AppendTime(in.AppendTime))
			if in.AppendTime > time.Now().Add(maxSkew).UnixMicro() || steppedBack > maxSkew.Microseconds() {
				return errors.New("the times of the records cannot be true")
			}
			run := meta.NewApplier(tx)
			_, err = run.Apply(in)
			return errors.Join(err, run.Flush())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ApplyMissedConfigs applies the CONFIGs that a partition's snapshot has missed because a rebuilt log lost them before
// they were read. No later log could deliver them, because the CONFIG that begins a log is valid only in that log.
// configs are all CONFIGs that have taken effect.
func ApplyMissedConfigs(ctx context.Context, st store.Store, p dsv.Partition, configs []*metapb.Config) error {
	return store.Transact(ctx, st, store.ReadWrite, store.Txn.CommitNoSync, func(tx store.Txn) error {
		current, head, err := readConfigAndHead(tx, p)
		if err != nil {
			return err
		}
		run, controlRun := meta.NewApplier(tx), control.NewConfigApplier(tx)
		offset := head.Offset
		for _, c := range configs {
			next, void := meta.Accept(current, c)
			if void != "" {
				continue
			}
			if next.Starts != nil && !slices.EqualFunc(next.MemberKeys, current.MemberKeys, slices.Equal) {
				return errors.New("the first log after a restore is lost, which had revoked the old tokens: restore again")
			}
			current = next
			offset = max(offset+1, int64(next.Generation)*dsv.LogPlaces)
			if p == commitlog.Control {
				err = controlRun.Apply(offset, c)
			} else {
				record := &metapb.Record{Body: &metapb.Record_Config{Config: c}}
				_, err = run.Apply(meta.Input{Partition: p, Offset: offset, AppendTime: head.AppendTime, Record: record})
			}
			if err != nil {
				return err
			}
		}
		if p == commitlog.Control {
			return controlRun.Flush()
		}
		return run.Flush()
	})
}

func readConfigAndHead(tx store.Txn, p dsv.Partition) (meta.Config, meta.Head, error) {
	conf, _, confErr := meta.ReadConfig(tx, p)
	head, headErr := meta.ReadHead(tx, p)
	return conf, head, errors.Join(confErr, headErr)
}
