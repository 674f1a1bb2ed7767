package client

import (
	"testing"

	"github.com/dsvault/dsv"
)

// The id of a second try could settle as "expired" although the first one took effect.
func TestNoOperationIDAfterAnUnknownTry(t *testing.T) {
	var f failures
	f.add(&dsv.Error{Kind: dsv.KindUnknownOutcome, Code: CodeUnreachable}, true)
	f.add(&dsv.Error{Kind: dsv.KindUnknownOutcome, Code: dsv.CodeOutcomeUnknown, Operation: "id"}, false)
	if e := dsv.AsError(f.err()); e.Kind != dsv.KindUnknownOutcome || e.Operation != "" {
		t.Errorf("%v, operation %q", e, e.Operation)
	}
}
