package auditcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"unicode"

	"github.com/dsvault/dsv"
)

// Format is the format of a line.
type Format string

// These are the formats. In both, each line is one JSON object.
const (
	formatJSON Format = "json" // a dsv.AuditRecord
	formatOCSF Format = "ocsf" // an event of the openSink Cybersecurity Schema Framework
)

func (f Format) appendLine(b []byte, r dsv.AuditRecord) ([]byte, error) {
	var v any = r
	if f == formatOCSF {
		v = ocsfOf(r)
	}
	line, err := json.Marshal(v)
	for _, c := range string(line) {
		if unicode.IsControl(c) { // Package json lets some through that terminals obey, or that end a line.
			b = fmt.Appendf(b, `\u%04x`, c)
		} else {
			b = append(b, string(c)...)
		}
	}
	return append(b, '\n'), err
}

// idOf returns the id of the audit record in a line of either format, or "".
func idOf(line []byte) string {
	var v struct {
		ID       string
		Metadata struct{ UID string }
	}
	_ = json.Unmarshal(line, &v) // Any other line has no id.
	return cmp.Or(v.ID, v.Metadata.UID)
}
