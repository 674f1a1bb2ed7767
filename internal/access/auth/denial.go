package auth

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
)

// ErrExplained is the cause of the errors of [Caller.Denial]. Their text depends only on the request and the caller's
// own rights, so the caller may see it.
var ErrExplained = errors.New("no rule allows it")

// Denial is [ErrDenied] with a text that names the caller, those of the verbs that it lacks, and the namespace.
// The zero namespace stands for all of them. It names the key if the caller has the verbs on other keys there.
func (c *Caller) Denial(v Verb, path dsv.Path) error {
	if path.Key.IsZero() {
		return c.denial(v&^c.verbsOnAll(v, glob{ns: path.NS.String()}), "in "+namespaceText(path.NS))
	}
	lacking := v &^ c.VerbsOn(path)
	if c.HasAnyIn(lacking, path.NS) {
		return c.denial(lacking, "on "+path.String())
	}
	return c.denial(lacking, "in "+namespaceText(path.NS))
}

// TreeDenial is Denial for an access to all secrets under a prefix.
func (c *Caller) TreeDenial(v Verb, tree Prefix) error {
	lacking := v &^ c.verbsOnAll(v, tree.glob())
	if tree.all || !c.HasAnyUnder(lacking, tree) {
		return c.denial(lacking, "in "+namespaceText(tree.ns))
	}
	return c.denial(lacking, "on some of the secrets in and below "+namespaceText(tree.ns))
}

func namespaceText(ns dsv.Namespace) string {
	if ns.IsZero() {
		return "every namespace"
	}
	return "namespace " + ns.String()
}

func (c *Caller) denial(verbs Verb, where string) error {
	lacking := verbs.Names()
	if len(lacking) == 0 {
		return ErrDenied
	}
	rights := "right"
	if len(lacking) > 1 {
		rights = "rights"
	}
	detail := fmt.Sprintf("%v lacks the %s %s %s", c, rights, strings.Join(lacking, ", "), where)
	if c != nil && c.lostAllRoles() {
		detail += ", because its role was deleted"
	}
	return &dsv.Error{Kind: dsv.KindDenied, Code: dsv.CodeDenied, Detail: detail, Err: ErrExplained}
}
