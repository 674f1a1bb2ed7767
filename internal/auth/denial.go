package auth

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
)

// ErrExplained is the cause of the errors of [Caller.Denial]. Their text follows from the request and the caller's own
// rights alone, so the caller may see it.
var ErrExplained = errors.New("no rule allows it")

// Denial is [ErrDenied] with a text that names the caller, those of the verbs that it lacks, and the namespace.
// The zero namespace stands for all of them.
func (c *Caller) Denial(v Verb, ns dsv.Namespace) error {
	lacking := (v &^ c.verbsOnAll(v, glob{ns: ns.String()})).Names()
	if len(lacking) == 0 {
		return ErrDenied
	}
	rights := "right"
	if len(lacking) > 1 {
		rights = "rights"
	}
	where := "namespace " + ns.String()
	if ns.IsZero() {
		where = "every namespace"
	}
	detail := fmt.Sprintf("%v lacks the %s %s in %s", c, rights, strings.Join(lacking, ", "), where)
	if c != nil && c.lostAllRoles() {
		detail += ", because its role was deleted"
	}
	return &dsv.Error{Kind: dsv.KindDenied, Code: dsv.CodeDenied, Detail: detail, Err: ErrExplained}
}
