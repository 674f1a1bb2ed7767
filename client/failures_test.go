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

// Only the first try's error says that the write blocks reads. Later tries are refused before they are staged.
func TestTheFirstErrorOfALogOutageIsReturned(t *testing.T) {
	var f failures
	first := dsv.E(dsv.KindUnavailable, dsv.CodeLogUnavailable, "reads wait")
	f.add(first, true)
	f.add(dsv.E(dsv.KindUnavailable, dsv.CodeLogUnavailable, "nothing took effect"), true)
	if err := f.err(); err != first {
		t.Error(err)
	}
}
