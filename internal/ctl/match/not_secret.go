package match

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/valuepart"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// NotSecretLabel marks a value as no secret, so that scans and masks skip it.
//
// The label has the value itself, and not a "yes". So only somebody who knows the value can set it, and it does not
// cover a real secret that is written to the same name later, or that an old version or a copy has.
const NotSecretLabel = "not-secret"

// NotSecretMark is the text of the label of one secret, or "" if it has none.
type NotSecretMark string

// MarkOf returns the mark among the labels of a secret.
func MarkOf(labels dsv.Labels) NotSecretMark { return NotSecretMark(labels.Get(NotSecretLabel)) }

// Misses reports whether there is a mark, but it shows no part of a value. Somebody may have set it to "true".
func (m NotSecretMark) Misses(value dsv.Secret) bool {
	return m != "" && !slices.ContainsFunc(valuepart.Split(value), m.Covers)
}

// WarnOfMisses names the secrets whose marks miss their values, if there are any.
func WarnOfMisses(note output.NoteFunc, secrets []string) {
	if len(secrets) > 0 {
		note("WARNING: the label %s does not match the value of %s, so it has no effect. Remove it, or set it to the current value if everybody may see that",
			NotSecretLabel, strings.Join(secrets, ", "))
	}
}

// Covers reports whether the mark shows a part of its secret's value. A mark that is JSON shows each string in it.
func (m NotSecretMark) Covers(part valuepart.Part) bool {
	return m != "" && slices.ContainsFunc(valuepart.Split(dsv.SecretOf([]byte(m))), func(shown valuepart.Part) bool {
		return shown.Text.Equal(part.Text)
	})
}
