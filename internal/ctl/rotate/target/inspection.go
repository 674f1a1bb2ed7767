package target

import (
	"fmt"
	"time"
)

// Inspection is the input of the check whether programs can switch from one credential to the next.
type Inspection struct {
	Next    Credential
	Current Credential // zero if the server refuses it
	Until   time.Time  // how long programs will use Next

	Setup        bool   // Both users must have the role, even if programs have worked without it.
	First        bool   // Programs use neither user yet, so the role shows what they rely on.
	OriginalUser string // with First, the user that the secret has now, if any
	Legacy       bool   // Release 0.4 has made the setup.
	BothUsed     bool   // Programs have run as both users of a legacy setup, so differences between them have done no harm.
	DryRun       bool   // The server must not save anything.
}

// Finding is something that would harm programs.
type Finding struct {
	Cause  string
	Fix    []string // statements for an administrator
	Blocks bool     // Otherwise it is a warning.
}

// Findings is the result of an Inspection.
type Findings []Finding

// Add appends a finding.
func (f *Findings) Add(blocks bool, fix []string, format string, args ...any) {
	*f = append(*f, Finding{Cause: fmt.Sprintf(format, args...), Fix: fix, Blocks: blocks})
}

// Warn appends findings that neither block nor have statements.
func (f *Findings) Warn(causes ...string) {
	for _, cause := range causes {
		*f = append(*f, Finding{Cause: cause})
	}
}
