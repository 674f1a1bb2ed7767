package meta

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/store"
)

// detaches reports whether the new labels of an operation would end or change the attachment of its secret.
func (m *machine) detaches(s *opState) (bool, error) {
	conf, err := m.config()
	if err != nil || !conf.Level.Has(format.Attached) || !s.secret.row.GetLabeled() {
		return false, err
	}
	old, err := LookupLabels(m.tx, m.p, s.path)
	if _, isAttached := attachment.SecretOf(s.path, old); !isAttached {
		return false, err
	}
	keeps := func(l *metapb.Label) bool {
		return l.GetName() == attachment.Label && l.GetValue() == old.Get(attachment.Label)
	}
	return !slices.ContainsFunc(s.labels, keeps), nil
}

// attaches reports whether an operation leaves its secret with the label that attaches it to another. It returns false
// for an operation that changes no labels.
func (s *opState) attaches() bool {
	return slices.ContainsFunc(s.labels, func(l *metapb.Label) bool { return l.GetName() == attachment.Label })
}

// EachAttached calls f for every secret of a partition that is attached to another, and perhaps for a few more.
func EachAttached(tx store.Txn, p dsv.Partition, f func(dsv.Path)) error {
	return store.Scan(tx, rowKey(p, kindLabels, 0), func(row store.Row) error {
		if !bytes.Contains(row.Value, []byte(attachment.Label)) {
			return nil
		}
		if path, ok := SecretOfRow(row.Key); ok {
			f(path)
		}
		return nil
	})
}
