package envplan

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/valuepart"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var (
	// nameInTemplate matches the names of variables and of references, which may spell a value by chance.
	nameInTemplate = lazy.Regexp(`(?m)^[ \t]*(export[ \t]+)?[\w.-]+=|\b(secret|urlencode)\([\w./:@#%-]+[ |)]`)

	// ordinaryValue matches words and numbers, such as production, 8080, eu-west-1 or 127.0.0.1.
	ordinaryValue = lazy.Regexp(`^(.{0,5}|(([A-Z]?[a-z]+|[A-Z]+|\d{1,6})([-_./: ]|$))+)$`)

	// ordinaryPassword matches the values that even a password shares with other words of a file.
	ordinaryPassword = lazy.Regexp(`^(?i:.{0,3}|[a-z]{4,5}|password|secret|changeme|example|postgres|mariadb|rabbitmq)$`)
)

// maxOrdinary is the length of the longest ordinary value.
const maxOrdinary = 12

// minInsideWord is the length from which a value also counts in the middle of a word.
const minInsideWord = 8

// CheckUnreadable refuses the template of e if a value that is to be stored can still be read in it, plain or encoded.
// An ordinary value does not count, since it occurs by chance, unless its place shows that it is a password.
func CheckUnreadable(e *resolve.File, template []byte, stored []dotenv.Store) error {
	text := nameInTemplate().ReplaceAll(template, []byte(" "))
	var faults []dsv.Fault
	for _, st := range stored {
		for _, line := range linesWith(template, text, st) {
			faults = append(faults, dsv.Fault{Line: sourceLine(e.Original, template, line), Code: dsv.CodeInvalid,
				Detail: "would keep the value of " + st.Key.String() + " readable: write secret(" + st.Key.String() + ") in its place, " +
					"or remove it. If it is no secret, keep it as a plain value, as env encrypt --except does"})
		}
	}
	if len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	return nil
}

// linesWith returns the lines of a template that have a value, or a part of it that is a secret by itself. text is the
// template without its names.
func linesWith(template, text []byte, st dotenv.Store) (lines []int) {
	var long []valuepart.Part
	for _, part := range valuepart.Split(st.Value) {
		value := part.Text.Reveal()
		isSecret := part.Piece != "" || valuepart.NamesSecret(cmp.Or(part.Field, st.Key.String()))
		isOrdinary := part.Field != "" || len(value) <= maxOrdinary && ordinaryValue().Match(value)
		if isSecret {
			isOrdinary = ordinaryPassword().Match(value)
		}
		switch {
		case isOrdinary && isSecret && part.Piece == "":
			lines = append(lines, linesMatching(text, `://[^\s:/]*:`, value, `@`)...)
		case isOrdinary && part.Field == "" && !ordinaryPassword().Match(value):
			lines = append(lines, linesMatching(template, `(://[^\s:/]*:|(?i:pass|password|passwd|pwd|secret|token)=["']?)`, value, `($|[\s@"';&])`)...)
		case isOrdinary:
		case len(value) < minInsideWord:
			lines = append(lines, linesMatching(text, `(^|[^\pL\pN]|-p)`, value, `($|[^\pL\pN])`)...)
		default:
			long = append(long, part)
		}
	}
	scanner := match.New(long).Scanner(func(m match.Match) { lines = append(lines, int(m.Line)) })
	_, _ = scanner.Write(text) // A scanner takes any bytes.
	scanner.End()
	slices.Sort(lines)
	return slices.Compact(lines)
}

// linesMatching returns the lines in which a value stands between two patterns, as it is or encoded for a URL.
func linesMatching(text []byte, before string, value []byte, after string) (lines []int) {
	forms := lists.Map([][]byte{value, dotenv.URLEncode(value)}, func(form []byte) string {
		return regexp.QuoteMeta(string(bytes.ToValidUTF8(form, []byte("\uFFFD"))))
	})
	pattern := regexp.MustCompile(before + "(" + forms[0] + "|" + forms[1] + ")" + after)
	for i, line := range bytes.Split(text, []byte("\n")) {
		if pattern.Match(line) {
			lines = append(lines, i+1)
		}
	}
	return lines
}

// sourceLine returns the number that a line of a template has in its source, where a value may have had many lines.
// It counts back from the next assignment, or from the end.
func sourceLine(source, template []byte, line int) int {
	was, _ := dotenv.Parse(source)
	now, _ := dotenv.Parse(template)
	if was == nil || now == nil {
		return line
	}
	before := was.Assignments()
	for i, x := range now.Assignments() {
		if x.Line >= line {
			return line + before[i].Line - x.Line
		}
	}
	return line + bytes.Count(source, []byte("\n")) - bytes.Count(template, []byte("\n"))
}
