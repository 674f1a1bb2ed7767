package render

import (
	"bytes"
	"path/filepath"
	"regexp"
	"slices"
)

// ownEscapes matches the names of files for whose syntax there is no filter. MySQL, for example, takes the
// quotes of JSON, but does not read its \u0026 as an ampersand.
var ownEscapes = regexp.MustCompile(`(?i)(\.ini|\.cnf|^nginx\.conf)(\.|$)`)

const foreignEscapes = "has a value that its filter cannot quote for INI or nginx, which would read another: " +
	"write the quotes that your program needs, with | raw between them, or store a value of letters and digits"

// hasOwnEscapes reports whether a name of the template tells a syntax that does not decode what the filters escape.
func (t *Template) hasOwnEscapes() bool {
	return slices.ContainsFunc(t.names, func(name string) bool { return ownEscapes.MatchString(filepath.Base(name)) })
}

// onlyQuoted reports whether a filter has added nothing but two quotes, between which no variable can begin.
func (f filling) onlyQuoted() bool {
	return len(f.written) == len(f.meant)+len(`""`) && !bytes.ContainsAny(f.meant, `$\`)
}
