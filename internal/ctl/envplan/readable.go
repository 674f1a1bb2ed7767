package envplan

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// WarnOfReadable warns of the values that stay readable in a template.
func WarnOfReadable(note output.NoteFunc, name string, template []byte, stored []dotenv.Store) {
	file, faults := dotenv.Parse(template)
	if len(faults) > 0 {
		return
	}
	if len(stored) > 0 && strings.HasPrefix(filepath.Base(name), ".env") && !slices.Contains([]string{".dsv", ".template", ".tpl", ".example"}, filepath.Ext(name)) {
		note("WARNING: a program that reads %s directly will use the text secret(NAME) as the value. Give the file a name that no program reads: "+
			"mv %[1]s %[1]s.dsv", name)
	}
	if plain := file.ReadableParts(); len(plain) > 0 {
		note("WARNING: the following stays readable in %s, so check that none of it is secret: %s. "+
			"Store values with --only NAME, and remove secrets from comments", name, strings.Join(plain, ", "))
	}
}

var beforeComment = regexp.MustCompile(`(?m)=(?:enc|secret)\(([\w.-]+)\)[ \t]+#`)

// ReportCutOff names the values that are followed by a comment, which is not stored.
// It is for a template that is not saved to a file.
func ReportCutOff(note output.NoteFunc, template []byte) {
	for _, m := range beforeComment.FindAllSubmatch(template, -1) {
		note("note: the value of %s ends before its #, and the rest is not stored: put the value in quotes to store all of it", m[1])
	}
}
