package leaks

import (
	"strings"

	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// AuditedReadsHelp is a paragraph for the help of the commands that read values in order to compare them.
const AuditedReadsHelp = `These reads are audited as a scan. They count for audit exposed and audit unused,
but leave nobody behind, so no rotation waits for them.`

// ExceptValuesUsage is the usage of --except for the commands that compare values.
const ExceptValuesUsage = "leave out these secrets or fields, like LOG_* or DB#host"

// WarnOfUnread names what a comparison could not read. If there is any, it returns the exit code for a degraded result.
func WarnOfUnread(note output.NoteFunc, unread []Unread) error {
	for _, u := range unread {
		note("WARNING: could not read %s: %s", strings.TrimSuffix(u.Name, ":"), u.Reason)
	}
	if len(unread) > 0 {
		return exit.Error(exit.Degraded)
	}
	return nil
}
