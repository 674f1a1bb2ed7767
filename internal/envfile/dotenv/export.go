package dotenv

import (
	"bytes"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
)

var declaration = lazy.Regexp(`\A\s*# dsv-format: (compose|docker|dotenv|dotenvx|next|node|python|systemd)[ \t\r]*\n`)

// DeclaredDialect returns the name of the dialect that the first line of text declares, or "". An export or a
// download begins with that line, because the variables alone do not show whether a quote belongs to its value.
func DeclaredDialect(text []byte) string {
	match := declaration().FindSubmatch(text)
	if match == nil {
		return ""
	}
	return string(match[1])
}

// Declaration returns the line that DeclaredDialect reads, or nil for a dialect that has none.
func (d Dialect) Declaration() []byte {
	if d.d == nil {
		return nil
	}
	return declaration().Find([]byte("# dsv-format: " + d.d.name + "\n"))
}

// Export returns a file in the dialect that has these variables, in the order of their names.
func (d Dialect) Export(values map[string]dsv.Secret) ([]byte, []dsv.Fault) {
	names := slices.Sorted(maps.Keys(values))
	var template []byte
	for _, name := range names {
		template = append(template, name+"=secret("+name+")\n"...)
	}
	lookup := func(r Ref) (dsv.Secret, bool) {
		value, found := values[r.Key.String()]
		return value, found
	}
	var text []byte
	file, faults := Parse(template)
	for i := range faults {
		faults[i].Detail = "cannot be the name of a variable"
	}
	if len(faults) == 0 {
		text, faults = Render(file, lookup, d)
	}
	for i, f := range faults { // The user has never seen this template, so the faults name the secret and no line.
		if 0 < f.Line && f.Line <= len(names) {
			faults[i].Name = names[f.Line-1]
		}
		faults[i].Line = 0
	}
	return text, faults
}

// ExportedNames returns the names in text if that is, byte for byte, what Export writes. Then it is known how its quotes
// are meant. A comment, an empty line or another order shows that someone else has written it, and the result is nil.
func (d Dialect) ExportedNames(text []byte) []string {
	variables, faults := d.Read(text)
	values := map[string]dsv.Secret{}
	for _, v := range variables {
		values[v.Name] = v.Value
		defer v.Value.Wipe()
	}
	if len(faults) > 0 {
		return nil
	}
	again, faults := d.Export(values)
	defer clear(again)
	if len(faults) > 0 || !bytes.Equal(again, text) {
		return nil
	}
	return slices.Sorted(maps.Keys(values))
}
