package state

import (
	"crypto/sha256"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
)

// Staged is what a transaction will change here if it commits.
type Staged = wire.StagedRow

func decodeStaged(b []byte) (*Staged, error) {
	s := new(Staged)
	if wire.Unmarshal(b, s, dsv.MaxBatchOps) != nil || len(s.Prepare) != sha256.Size {
		return nil, ErrRow
	}
	return s, nil
}

// ReadStaged returns a staged transaction from the row with this key, or nil if it is not there or key is nil.
func ReadStaged(tx store.Txn, key []byte, t dsv.TxID) (*Staged, error) {
	if key == nil {
		return nil, nil
	}
	row, err := ReadStagedRow(tx, key)
	if err != nil {
		return nil, err
	}
	return row.Get(t)
}

// EachStaged calls visit with every staged transaction and the key of its row, until visit returns an error.
func EachStaged(tx store.Txn, visit func(key []byte, t dsv.TxID, s *Staged) error) error {
	return store.Scan(tx, []byte(stagedRows), func(stored store.Row) error {
		row, err := decodeStagedRow(stored)
		if err != nil {
			return err
		}
		for _, m := range row.members {
			s, err := decodeStaged(m.encoded)
			if err != nil {
				return err
			}
			if err := visit(row.Key, m.id, s); err != nil {
				return err
			}
		}
		return nil
	})
}

// ChangedBy returns the secrets that a staged transaction would change. A path without a key stands for the
// limits and mounts of its namespace.
func ChangedBy(s *Staged) ([]dsv.Path, error) {
	var paths []dsv.Path
	for _, o := range s.Ops {
		path, err := dsv.ParsePath(s.Namespace, o.Key)
		if !meta.HasKey(metapb.OpKind(o.Kind)) {
			path.NS, err = dsv.ParseNamespace(s.Namespace)
		}
		if err != nil {
			return nil, ErrRow
		}
		if metapb.OpKind(o.Kind) != metapb.OpKind_KEEP {
			paths = append(paths, path)
		}
	}
	return paths, nil
}

// maxUndecided bounds the result of Undecided, because one token can stage more than fits into a report.
const maxUndecided = 20_000

// Undecided lists the changes that are staged here, and whose outcome only the log knows. secrets[i] would be
// changed by the transaction ids[i], and more counts the changes that did not fit into the lists.
func Undecided(tx store.Txn) (secrets, ids []string, more int, err error) {
	err = EachStaged(tx, func(_ []byte, t dsv.TxID, s *Staged) error {
		status, err := meta.LookupTx(tx, t)
		if err != nil || s.Aborted || status.State.Final() {
			return err
		}
		paths, err := ChangedBy(s)
		if err != nil {
			return err
		}
		if len(secrets) >= maxUndecided {
			more += len(paths)
			return nil
		}
		for _, p := range paths {
			secrets = append(secrets, p.String())
			ids = append(ids, t.String())
		}
		return nil
	})
	return secrets, ids, more, err
}
