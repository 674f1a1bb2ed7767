// Package lazy defers work that would otherwise delay every start of dsvctl.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp is regexp.MustCompile at the first use. It is for expressions that are slow to compile: long ones, and those
// with Unicode classes or large counts.
func Regexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}
