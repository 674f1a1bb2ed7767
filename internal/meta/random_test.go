package meta

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/long"
)

var seeds = flag.Uint64("seeds", 40, "random logs to run through machine and twin")

// TestMachineAgainstItsTwin runs random logs through the machine and the twin:
// same verdicts at every record, same answers to every lookup, invariants after
// every record (I2, I3 and I10 of docs/design/invariants.md, and the digest), and the same
// rows however the records are split over transactions (I1). A log that fails is
// cut down first.
func TestMachineAgainstItsTwin(t *testing.T) {
	long.Slow(t)
	reached := map[string]int{}
	for seed := range *seeds {
		log := generate(seed)
		err := check(log, reached)
		if err == nil {
			continue
		}
		log, err = shrink(log, err)
		for _, in := range log {
			t.Logf("%d at %+d: %v", in.Offset, in.AppendTime-start, in.Record)
		}
		t.Fatalf("seed %d: %v", seed, err)
	}
	// The logs are worth nothing if they never get anywhere.
	for _, want := range []string{
		"CREATE", "UPDATE", "PUT", "DELETE", "UNDELETE", "DESTROY", "KEEP", "expired", "forgotten",
		string(dsv.CodeExists), string(dsv.CodeNotFound), string(dsv.CodeVersionMismatch), string(dsv.CodeDestroyed),
		string(dsv.CodeIdempotencyReuse), string(CodeDuplicate),
		VoidUnreadable, VoidKind, VoidUnconfigured, VoidEpoch, VoidMalformed, VoidPartition, VoidSeen, VoidLate,
		VoidPreimage, VoidAcks, VoidMember, VoidNumber, VoidSignature, VoidDoubleKey, VoidDigests,
	} {
		if reached[want] < 2 {
			t.Errorf("%q happened %d times: %v", want, reached[want], reached)
		}
	}
}

// shrink drops records as long as the rest still fails, in 300 tries at most.
func shrink(log []Input, err error) ([]Input, error) {
	tries := 0
	for n := len(log) / 2; n > 0; n /= 2 {
		for i := 0; i+n <= len(log) && tries < 300; tries++ {
			less := slices.Delete(slices.Clone(log), i, i+n)
			for j := range less {
				less[j].Offset = int64(j)
			}
			if err2 := check(less, map[string]int{}); err2 != nil {
				log, err = less, err2
			} else {
				i += n
			}
		}
	}
	return log, err
}

// check is nil if machine and twin agree on a log; reached counts what came to
// pass in it.
func check(log []Input, reached map[string]int) (err error) {
	if len(log) == 0 {
		return nil
	}
	st := badger.OpenMemory()
	defer st.Close()
	r := &run{st: st, w: newTwin(log[0].Partition), decided: map[dsv.TxID]bool{}, reached: reached}
	defer func() {
		if f, ok := recover().(failure); ok {
			err = f
		}
	}()
	for _, in := range log {
		r.step(in)
	}
	r.compareAll()
	r.replay(log)
	return nil
}

// failure is how run stops.
type failure struct{ error }

type run struct {
	st      store.Store
	w       *twin
	decided map[dsv.TxID]bool
	reached map[string]int
}

func (r *run) fatalf(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }

func (r *run) write(st store.Store, f func(store.Txn)) {
	tx, err := st.Begin(context.Background(), store.ReadWrite)
	if err != nil {
		r.fatalf("%w", err)
	}
	f(tx)
	if err := tx.Commit(); err != nil {
		r.fatalf("%w", err)
	}
}

func (r *run) step(in Input) {
	void, decided := r.w.apply(in)
	r.write(r.st, func(tx store.Txn) {
		eff, err := Apply(tx, in)
		if err != nil {
			r.fatalf("Apply: %w", err)
		}
		r.compare(in, eff, void, decided)
		if in.Record.GetBarrier() != nil { // spares a day of them
			return
		}
		if err := AssertInvariants(tx, in.Partition); err != nil {
			r.fatalf("at %d: %w", in.Offset, err)
		}
	})
}

// replay applies the log again, encoded and decoded, split otherwise.
func (r *run) replay(log []Input) {
	again := badger.OpenMemory()
	defer again.Close()
	rest := rand.New(rand.NewPCG(uint64(len(log)), 1))
	for len(log) > 0 {
		n := min(1+rest.IntN(40), len(log))
		r.write(again, func(tx store.Txn) {
			for _, in := range log[:n] {
				if in.Record != nil {
					b, err := Encode(in.Record)
					if err != nil {
						r.fatalf("%w", err)
					}
					if in.Record = Decode(b); in.Record == nil {
						r.fatalf("an encoded record cannot be read")
					}
				}
				if _, err := Apply(tx, in); err != nil {
					r.fatalf("%w", err)
				}
			}
		})
		log = log[n:]
	}
	if err := sameRows(r.st, again); err != nil {
		r.fatalf("%w", err)
	}
}

func sameRows(a, b store.Store) error {
	var rows [2][]store.Row
	for i, st := range []store.Store{a, b} {
		tx, err := st.Begin(context.Background(), store.ReadOnly)
		if err != nil {
			return err
		}
		rows[i], _, err = tx.Scan(nil, store.Page{})
		if err := errors.Join(err, tx.Abort()); err != nil {
			return err
		}
	}
	if len(rows[0]) != len(rows[1]) {
		return fmt.Errorf("%d rows and %d", len(rows[0]), len(rows[1]))
	}
	for i, it := range rows[0] {
		if !bytes.Equal(it.Key, rows[1][i].Key) || !bytes.Equal(it.Value, rows[1][i].Value) {
			return fmt.Errorf("row %q is %x and %q %x", it.Key, it.Value, rows[1][i].Key, rows[1][i].Value)
		}
	}
	return nil
}
