package render

import (
	"regexp"
	"strings"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var (
	// customEscapeFiles matches the names of files that accept the quotes of JSON, but not its escapes.
	customEscapeFiles = regexp.MustCompile(`^nginx\.conf(\.|$)`)

	// startsValue is what stands before a whole value of YAML, or of an assignment in one of its blocks.
	startsValue = regexp.MustCompile(`(^\s*|[:?=-]\s+|["\]]:|[\[,{(]\s*)$`)

	listedAssignment = regexp.MustCompile(`^\s*- +[\w.-]+=$`)
)

const (
	notInQuotes  = "is inside quotes, but its filter adds its own: remove the quotes around it"
	quotesStay   = "is a part of a string, so the quotes or escapes of its filter would become part of the value: use | text, and write any quotes that this string needs"
	joinedBase64 = "is joined to other text, where / + or = may have a special meaning: add | urlencode, or make it a word of its own"
)

// fillUnparsed fills a reference that lies in no parsed field, judging by its line alone. It returns why it cannot, or "".
func (d *document) fillUnparsed(f *substitution) string {
	f.intended, f.written = f.value, f.filtered()
	f.unchecked = f.Filter == dotenv.Raw || f.addsQuotes()
	inYAML := d.hints.isNamed(yamlLanguage.files)
	isComment := f.commented && (inYAML && d.language == nil || d.language == &yamlLanguage)
	switch {
	case f.Filter == dotenv.Raw, f.Encoded:
		return ""
	case isComment:
		return fillComment(f, "")
	case f.Filter == dotenv.Base64 && !f.isWord():
		return joinedBase64
	case f.addsQuotes():
		return d.misquoted(f, inYAML)
	case f.Filter == dotenv.XML, f.fitsUnescaped(f.value):
		return ""
	case f.value == "":
		return "is empty: put it in quotes, or quote it with a filter"
	case d.language == nil && inYAML:
		return notParsed("YAML", dotenv.YAML)
	case d.language == nil && d.hints.isNamed(tomlLanguage.files):
		return notParsed("TOML", dotenv.TOML)
	case d.language == nil && d.hints.isNamed(jsonFiles):
		return notParsed("JSON", dotenv.JSON)
	case f.Filter == dotenv.Text && isOneLine(f.value):
		return ""
	case inURL(f.place):
		return needsURLEncode
	case d.hints.isNamed(envFiles):
		return "has a value that .env parsers read differently: use dsvctl env render, which quotes for them, or | sh if a shell reads the file"
	}
	return "has a value that could break the syntax around it: " +
		"name the file's language with a filter, such as | json, | yaml, | toml, | xml, | sh or | properties. " +
		"In another language, | text writes one line as it is, and | raw writes any value unchecked"
}

func notParsed(language string, filter dotenv.Filter) string {
	return "has a value that could break the syntax around it, in a file that does not parse as " + language +
		": fix the file, or make it a whole value without quotes, with | " + string(filter)
}

// misquoted says why the quotes of a filter would not give the value, or returns "".
func (d *document) misquoted(f *substitution, inYAML bool) string {
	switch {
	case f.quote != 0:
		return notInQuotes
	case f.commented && strings.ContainsAny(f.written, "\r\n"):
		return endsComment
	case listedAssignment.MatchString(f.before), inYAML && f.Filter != dotenv.Shell && !startsValue.MatchString(f.before):
		return "is a part of a string, so the quotes of its filter would become part of the value: " +
			"make it a whole value, as in NAME: secret(KEY | yaml)"
	case d.hints.isNamed(composeFiles) && composeVariable.MatchString(f.value):
		return "has a $, which Compose expands, in a file that does not parse as YAML: fix the file"
	case d.hints.isNamed(customEscapeFiles) && !f.onlyQuoted():
		return "has a value that its filter cannot quote for nginx, which would read a different value: " +
			"write the quotes that your program needs, with | raw between them, or store a value of letters and digits"
	}
	return ""
}

// onlyQuoted reports whether the filter adds nothing but two quotes, between which no variable can begin.
func (f *substitution) onlyQuoted() bool {
	return len(f.filtered()) == len(f.value)+len(`""`) && !strings.ContainsAny(f.value, `$\`)
}

const endsComment = "is inside a comment, and its value would end that comment: remove the line"

// fillComment fills a reference in a comment that ends with closer, or with its line if that is empty.
func fillComment(f *substitution, closer string) string {
	f.written, f.unchecked = f.filtered(), true
	closes := strings.Contains(f.written, "\n")
	if closer != "" {
		closes = strings.Contains(f.before[max(0, len(f.before)-1):]+f.written+f.after[:min(1, len(f.after))], closer)
	}
	if f.Filter != dotenv.Raw && (closes || needsEscape(f.written)) {
		return endsComment
	}
	return ""
}
