package target

import (
	"fmt"
	"time"
)

// Inspection asks whether programs can turn from one credential to the next.
type Inspection struct {
	Next    Credential
	Current Credential // zero if the server refuses it
	Until   time.Time  // how long programs will use Next

	Setup    bool   // Both users must have the role, however programs have fared so far.
	First    bool   // Programs have neither user yet, so the role says what they rely on.
	Stranger string // the user that the secret has until then, if any
	Legacy   bool   // Release 0.4 has made the setup.
	Proven   bool   // Programs have run as both users of such a setup, whatever differs between them.
	DryRun   bool   // The server must not save anything.
}

// Finding is something that would harm programs.
type Finding struct {
	Cause  string
	Cure   []string // statements for an administrator
	Blocks bool     // Otherwise it is a warning.
}

// Findings is the result of an Inspection.
type Findings []Finding

// Add notes a finding.
func (f *Findings) Add(blocks bool, cure []string, format string, list ...any) {
	*f = append(*f, Finding{Cause: fmt.Sprintf(format, list...), Cure: cure, Blocks: blocks})
}

// Warn notes findings that neither block nor have statements.
func (f *Findings) Warn(causes ...string) {
	for _, cause := range causes {
		*f = append(*f, Finding{Cause: cause})
	}
}
