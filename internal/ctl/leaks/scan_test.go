package leaks

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/dsvault/dsv"
)

func TestAPackedFileIsUnread(t *testing.T) {
	scan := NewScan(nil, Wanted{})
	scan.Stream(t.Context(), "logs.zip", strings.NewReader("PK\x03\x04 and the rest"))
	if len(scan.Unread) != 1 {
		t.Errorf("unread: %v", scan.Unread)
	}
}

func TestALongReportNamesEveryValueAndAFailedRead(t *testing.T) {
	scan := NewScan([]Version{
		{Number: 1, Value: dsv.SecretOf([]byte("frequent"))},
		{Number: 2, Value: dsv.SecretOf([]byte("only-once"))},
	}, Wanted{})
	text := strings.NewReader(strings.Repeat("frequent\n", maxFindings+5) + "only-once")
	scan.Stream(t.Context(), "-", io.MultiReader(text, iotest.ErrReader(io.ErrUnexpectedEOF)))
	if last := scan.Findings[len(scan.Findings)-1]; last.Version != 2 || scan.Unlisted != 5 || len(scan.Unread) != 1 {
		t.Errorf("last %+v, %d unlisted, unread %v", last, scan.Unlisted, scan.Unread)
	}
}
