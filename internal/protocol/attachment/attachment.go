// Package attachment ties a rotation record to its secret. A rotation record is a second secret that has the state of a
// password's rotation. Reading a value of an attached rotation record also takes the right to read the secret that it
// belongs to.
//
// The rotation record of NS:KEY is ROOT/NS:KEY. Each of the two has a label with ROOT, so both labels stay true when
// the pair is moved or imported under another name.
package attachment

import (
	"strings"

	"github.com/dsvault/dsv"
)

const (
	// Label, on a rotation record, attaches it to its secret. Nodes enforce it, and only a purge
	// removes it.
	Label = "dsv.attached-under"
	// RotationRecordLabel, on a secret, tells commands where its rotation record is. Nodes ignore it.
	RotationRecordLabel = "dsv.record-under"

	// DefaultRoot is the namespace above the rotation records, unless the file of a rotation names another.
	DefaultRoot = "rotation"
	// Renewer is the dsv.RenewedByLabel of a rotated secret.
	Renewer = "dsvctl-rotate"
)

// SecretOf returns the secret that a rotation record with these labels is attached to, and false if there is none.
func SecretOf(record dsv.Path, labels dsv.Labels) (dsv.Path, bool) {
	rest, isBelow := strings.CutPrefix(record.NS.String(), labels.Get(Label)+"/")
	if !isBelow {
		return dsv.Path{}, false
	}
	ns, err := dsv.ParseNamespace(rest)
	return dsv.Path{NS: ns, Key: record.Key}, err == nil
}

// MayBeRotationRecord reports whether a secret is an attached rotation record or lies under DefaultRoot, where the
// rotation records of release 0.4 have no label.
func MayBeRotationRecord(p dsv.Path, labels dsv.Labels) bool {
	_, isAttached := SecretOf(p, labels)
	return isAttached || strings.HasPrefix(p.NS.String(), DefaultRoot+"/")
}

// RotationRecordUnder returns the name that a secret's rotation record has under a root.
func RotationRecordUnder(root string, secret dsv.Path) (dsv.Path, error) {
	return dsv.ParsePath(root+"/"+secret.NS.String(), secret.Key.String())
}

// RootOf is the inverse of RotationRecordUnder.
func RootOf(record, secret dsv.Path) string {
	return strings.TrimSuffix(record.NS.String(), "/"+secret.NS.String())
}

// RotationRecordOf returns where the rotation record of a secret with these labels would be, and false if the secret is
// not rotated. Release 0.4 set no RotationRecordLabel, so without that label it returns the path under DefaultRoot.
func RotationRecordOf(secret dsv.Path, labels dsv.Labels) (dsv.Path, bool) {
	root := labels.Get(RotationRecordLabel)
	if root == "" && labels.Get(dsv.RenewedByLabel) != Renewer {
		return dsv.Path{}, false
	}
	if root == "" {
		root = DefaultRoot
	}
	record, err := RotationRecordUnder(root, secret)
	return record, err == nil
}

// Under returns the change that attaches a rotation record under a root, or nil for the empty root. The root must be
// valid as the value of a label.
func Under(root string) *dsv.MetadataChange {
	if root == "" {
		return nil
	}
	labels, _ := dsv.LabelsOf(map[string]string{Label: root})
	return &dsv.MetadataChange{Labels: labels}
}
