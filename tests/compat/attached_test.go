package compat

import (
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv"
)

// These are the password of rotationFile and its record. A random value has no record.
const (
	rotatedSecret  = "NS:HALF"
	attachedRecord = "rotation/NS:HALF"
)

// writeRecordsToken adds a token from which only the attachment keeps the record of writeRotations.
func (written *sample) writeRecordsToken(t *testing.T, s site, bin string) {
	t.Helper()
	written.recordsToken = filepath.Join(t.TempDir(), "records")
	written.commands(t, s, bin)("", "token create --name NS-records --prefix rotation/NS --verb read --out", written.recordsToken)
}

// checkAttachment fails the test unless each node keeps the record's passwords from a token that may not read its
// secret, and the log refuses to detach the record.
func (written sample) checkAttachment(t *testing.T, s site) {
	t.Helper()
	record := written.path(t, attachedRecord)
	for _, endpoint := range s.endpoints {
		outsider := s.client(t, written.recordsToken, endpoint)
		if _, err := outsider.Head(t.Context(), record, nil); err != nil {
			t.Errorf("%s does not show %s to the token for records: %v", endpoint, record, err)
		}
		if _, err := outsider.Get(t.Context(), record, nil); dsv.KindOf(err) != dsv.KindDenied {
			t.Errorf("%s is asked for %s without the right to read its secret, and says: %v", endpoint, record, err)
		}
	}
	owner := s.client(t, s.lay.Token(), s.endpoints...)
	if _, err := owner.SetMetadata(t.Context(), record, dsv.MetadataChange{ReplaceLabels: true}, nil); dsv.CodeOf(err) != dsv.CodeLocked {
		t.Errorf("the removal of the labels of %s gives: %v", record, err)
	}
}

// purgeRotated purges the secret through the API, so that the node must find the record by itself.
func (written sample) purgeRotated(t *testing.T, s site) {
	c := s.client(t, s.lay.Token(), s.endpoints...)
	_, err := c.Purge(t.Context(), written.path(t, rotatedSecret), nil)
	must(t, err)
	expectGone(t, c, written.path(t, attachedRecord), dsv.GonePurged, "")
}
