// Package notsecret reads the label that marks a value as no secret, which scans and masks then skip.
//
// The label has the value itself, and not a "yes". So only somebody who knows the value can set it, and it does not
// cover a real secret that is written to the same name later, or that an old version or a copy has.
package notsecret

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// Label is the name of the label.
const Label = "not-secret"

// Mark is the text of the label of one secret, or "" if it has none.
type Mark string

// Of returns the mark among the labels of a secret.
func Of(labels dsv.Labels) Mark { return Mark(labels.Get(Label)) }

// Misses reports whether there is a mark, but it shows no part of a value. Somebody may have set it to "true".
func (m Mark) Misses(value dsv.Secret) bool {
	return m != "" && !slices.ContainsFunc(match.Parts(value), m.Covers)
}

// WarnOfMisses names the secrets whose marks miss their values, if there are any.
func WarnOfMisses(note output.NoteFunc, secrets []string) {
	if len(secrets) > 0 {
		note("WARNING: the label %s does not match the value of %s, so it has no effect. Remove it, or set it to the current value if everybody may see that",
			Label, strings.Join(secrets, ", "))
	}
}

// Covers reports whether the mark shows a part of its secret's value. A mark that is JSON shows each string in it.
func (m Mark) Covers(part match.Part) bool {
	return m != "" && slices.ContainsFunc(match.Parts(dsv.SecretOf([]byte(m))), func(shown match.Part) bool {
		return shown.Text.Equal(part.Text)
	})
}
