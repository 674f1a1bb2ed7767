// Package attachment ties the record of a rotation to its secret. Reading a value of an attached record also takes the
// right to read that secret.
//
// The record of NS:KEY is ROOT/NS:KEY. Each of the two has a label with ROOT, so both labels stay true when the pair is
// moved or imported under another name.
package attachment

import (
	"strings"

	"github.com/dsvault/dsv"
)

const (
	// Label attaches a record. Nodes enforce it, and from level 7 on only a purge removes it.
	Label = "dsv.attached-under"
	// RecordLabel tells commands where the record of a secret lies. Nodes ignore it.
	RecordLabel = "dsv.record-under"

	// DefaultRoot has the records, unless the file of a rotation names another namespace.
	DefaultRoot = "rotation"
	// Renewer is the dsv.RenewedByLabel of a rotated secret.
	Renewer = "dsvctl-rotate"
)

// SecretOf returns the secret that a record with these labels is attached to, and false if there is none.
func SecretOf(record dsv.Path, labels dsv.Labels) (dsv.Path, bool) {
	rest, isBelow := strings.CutPrefix(record.NS.String(), labels.Get(Label)+"/")
	if !isBelow {
		return dsv.Path{}, false
	}
	ns, err := dsv.ParseNamespace(rest)
	return dsv.Path{NS: ns, Key: record.Key}, err == nil
}

// MayBeRecord also holds for the records of release 0.4 in their default place, which have no label yet.
func MayBeRecord(p dsv.Path, labels dsv.Labels) bool {
	_, isAttached := SecretOf(p, labels)
	return isAttached || strings.HasPrefix(p.NS.String(), DefaultRoot+"/")
}

// RecordUnder returns the name that the record of a secret has under a root.
func RecordUnder(root string, secret dsv.Path) (dsv.Path, error) {
	return dsv.ParsePath(root+"/"+secret.NS.String(), secret.Key.String())
}

// RootOf is the inverse of RecordUnder.
func RootOf(record, secret dsv.Path) string {
	return strings.TrimSuffix(record.NS.String(), "/"+secret.NS.String())
}

// RecordOf returns where the record of a secret with these labels lies if it has one, and false if it is not rotated.
// Release 0.4 has set no RecordLabel, so without that label the answer is the default place.
func RecordOf(secret dsv.Path, labels dsv.Labels) (dsv.Path, bool) {
	root := labels.Get(RecordLabel)
	if root == "" && labels.Get(dsv.RenewedByLabel) != Renewer {
		return dsv.Path{}, false
	}
	if root == "" {
		root = DefaultRoot
	}
	record, err := RecordUnder(root, secret)
	return record, err == nil
}

// Under returns the change that attaches a record under a root, or nil for the empty root. The root must be valid as
// the value of a label.
func Under(root string) *dsv.MetadataChange {
	if root == "" {
		return nil
	}
	labels, _ := dsv.LabelsOf(map[string]string{Label: root})
	return &dsv.MetadataChange{Labels: labels}
}
