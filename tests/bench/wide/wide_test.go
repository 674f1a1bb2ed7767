package main

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
)

// The libraries are left out, since they need an installation.
func TestRowsGetTheRightResults(t *testing.T) {
	long.Slow(t)
	var table strings.Builder
	o := options{shapes: long.Choose("10x1", "10x1,40x20"), rows: "^(go|http|vault|console|dsvctl" + long.Choose(")/", "|end-to-end)/"), limit: long.Timeout}
	if err := run(t.Context(), o, &table); err != nil || !strings.Contains(table.String(), "dsvctl/move") {
		t.Fatal(err, table.String())
	}
}
