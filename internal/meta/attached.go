package meta

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/store"
)

// detaches reports whether the new labels of an operation would end or change the attachment of its secret.
func (m *machine) detaches(s *opState) (bool, error) {
	conf, err := m.config()
	if err != nil || conf.Level < AttachedLevel || !s.secret.row.GetLabeled() {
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

// LabelsPrefix is the common prefix of the rows with the labels of a partition.
func LabelsPrefix(p dsv.Partition) []byte { return rowKey(p, kindLabels, 0) }

// MayAttach returns the secret to which a row belongs, if the row may hold the label that attaches it to another
// secret. It returns false if the row certainly does not.
func MayAttach(row store.Row) (dsv.Path, bool) {
	hasLabels := len(row.Key) > prefixLen && row.Key[0] == 'm' && row.Key[prefixLen-1] == kindLabels
	if !hasLabels || !bytes.Contains(row.Value, []byte(attachment.Label)) {
		return dsv.Path{}, false
	}
	return SecretOfRow(row.Key)
}
