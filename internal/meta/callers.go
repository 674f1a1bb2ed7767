package meta

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// putCallerName stores the name of a caller who has logged in, because no setting has that name. The caller's id is a
// hash of the name, so a stored name is never replaced.
func (m *machine) putCallerName(p *metapb.Prepare) error {
	if p.GetCallerName() == "" {
		return nil
	}
	key := callerKey(m.p, p.GetCaller())
	old, err := store.Value(m.tx, key)
	if err != nil || old != nil {
		return err
	}
	return m.putRaw(key, nil, []byte(p.GetCallerName()))
}

// CallerName returns the name of a caller who has logged in and has written to a partition, or "".
func CallerName(tx store.Txn, p dsv.Partition, caller string) (string, error) {
	name, err := store.Value(tx, callerKey(p, caller))
	return string(name), err
}

func callerKey(p dsv.Partition, caller string) []byte {
	return append(rowKey(p, kindCaller, len(caller)), caller...)
}
