package render

import (
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// field is one string that the reading program gets, with a reference in it.
type field struct {
	text    string // decoded, with markers
	name    string // its key, or the file that it is written to
	block   bool   // it is written as lines, like a here-document
	command command

	// bare reports whether the reference with that index stands outside quotes, where the parser removes those of a filter.
	bare func(index int) bool

	// expands matches what some readers of this language expand. With a filter, the user asserts that this reader does not.
	expands         *regexp.Regexp
	spring, compose bool // The reader is known to expand ${NAME}.
	kubernetes      bool // It is known to expand $(NAME).
	base64          bool // It is known to decode the string from base64.
	anyINI          bool // It is an unknown reader of INI.

	// write sets written or rewrite from intended. It returns why it cannot, or "".
	write func(substitutions) string

	isComment bool
	closer    string // of a comment that does not end with its line

	places []place   // in text
	inner  *document // the nested document in text, if there is one
}

// command says how certain it is that a field is a command line for a shell.
type command int

const (
	noCommand command = iota
	likelyCommand
	knownCommand
)

func comment(text, closer string) *field { return &field{text: text, isComment: true, closer: closer} }

// These match what readers expand after parsing. Programs that read YAML and TOML often expand any variable of a shell.
var (
	anyVariable    = regexp.MustCompile(`\$|\{[{%]|<%`)
	bracedVariable = regexp.MustCompile(`[$#]\{|\{\{`)
	springVariable = regexp.MustCompile(`(?s)[$#]\{.*\}`)
	openDefault    = regexp.MustCompile(`\$\{[^}]*$`)
	springFiles    = regexp.MustCompile(`^(application|bootstrap)(-[\w-]+)?\.(ya?ml|properties)(\.|$)`)
)

func (f *field) isWhole() bool { return len(strings.TrimSpace(f.text)) == markerSize }

// isBare reports whether the parser would remove quotes around that reference.
func (f *field) isBare(p place) bool { return f.bare != nil && f.bare(p.index) }

// bareIfWhole returns field.bare for a string without quotes, in a language whose quotes enclose whole values only.
func bareIfWhole(text string) func(int) bool {
	return func(int) bool { return len(text) == markerSize }
}

var authScheme = regexp.MustCompile(`(?i)\b(bearer|basic|token) $`)

// innerHints returns the hints for the language of the field's text. ok is false if that text is no document.
func (f *field) innerHints(outer *language) (h hints, ok bool) {
	quotedHere := func(p place) bool { return p.addsQuotes() && f.isBare(p) }
	if f.isComment || f.isWhole() || slices.ContainsFunc(f.places, quotedHere) {
		return h, false
	}
	h = hintsOf(f.places)
	if f.command == knownCommand || f.command == likelyCommand && slices.ContainsFunc(f.places, place.addsQuotes) {
		h.names = []string{".sh"}
		return h, true
	}
	if f.block {
		h.names = hintsOf(nil, f.name).names
	}
	hasWords := strings.ContainsAny(f.text, " \t") && !authScheme.MatchString(f.places[0].before)
	h.filters = slices.DeleteFunc(h.filters, func(filter dotenv.Filter) bool {
		switch filter {
		case dotenv.JSON, dotenv.XML:
			return false
		case dotenv.Shell:
			return outer == &shellLanguage || !f.block && !hasWords
		}
		return !f.block || filter == dotenv.Compose
	})
	return h, true
}

// fill computes the substitutions for the field's references. own has them, as elements of the substitutions of d.
func (f *field) fill(d *document, own substitutions, values []string) (faults []dsv.Fault) {
	var inner substitutions
	if f.inner != nil {
		if inner, faults = f.inner.fill(values); len(faults) > 0 {
			return faults
		}
	}
	var checked substitutions
	for i, x := range own {
		var detail string
		switch {
		case f.isComment:
			detail = fillComment(x, f.closer)
		case x.Filter == dotenv.Raw:
			x.written, x.unchecked = x.value, true
		default:
			checked = append(checked, x)
			if inner != nil {
				x.intended = inner[i].written
			} else {
				detail = f.setIntended(x, f.places[i], d.language)
			}
			x.needsNoEscape = x.fitsUnescaped(x.intended)
			if detail == "" {
				detail = f.expansionFault(x, f.places[i], d.language)
			}
		}
		if detail != "" {
			faults = append(faults, x.fault(detail))
		}
	}
	if len(faults) > 0 || len(checked) == 0 {
		return faults
	}
	detail := f.write(checked)
	if detail == "" && checked[0].rewrite != nil && (d.nested || len(checked) < len(own)) {
		detail = "has a value that cannot be written inside these quotes: put that whole string in double quotes"
	}
	if detail != "" {
		culprit := max(0, slices.IndexFunc(checked, func(x *substitution) bool { return !x.needsNoEscape }))
		return []dsv.Fault{checked[culprit].fault(detail)}
	}
	return nil
}

// setIntended sets what the parser of language l is to read for a reference at p in the field's text.
// It returns why it cannot, or "".
func (f *field) setIntended(x *substitution, p place, l *language) string {
	x.intended = x.value
	isOwn := slices.Contains(l.filters, p.Filter)
	switch {
	case p.Encoded, p.Filter == dotenv.Text:
		return ""
	case p.Filter == dotenv.Base64 && !p.isWord() && !x.isWord():
		return joinedBase64
	case p.Filter == dotenv.Base64:
		return ""
	case p.Filter == "":
		return f.embeddingFault(x, p)
	case p.addsQuotes() && f.isBare(p):
		x.quoted = x.filtered()
		return ""
	case f.innerReads(p, isOwn):
		x.intended = x.filtered()
		if p.addsQuotes() && p.quote != 0 {
			return notInQuotes
		}
		return ""
	case p.addsQuotes() && (!isOwn || f.block && !f.isWhole()):
		return quotesStay
	case !isOwn && !f.isWhole() && !p.fitsUnescaped(x.value) && (p.Filter != dotenv.XML || x.filtered() != x.value):
		return "has a filter for a language other than " + l.name + ": use | text"
	case p.Filter != dotenv.XML && inURL(p) && !isUnreserved(x.value):
		return needsURLEncode
	}
	return ""
}

var (
	opensArgument = regexp.MustCompile(`(\s=\s+|["']:\s*|[(\[]\s*|["'],\s*)$`)
	opensVariable = regexp.MustCompile(`^\s*[A-Z_][A-Z0-9_]*=$`) // as in /etc/default
	opensValue    = regexp.MustCompile(`([:=]\s+|\bexport \w+=)$`)
)

// innerReads reports whether the text around p is in a language that decodes what the filter writes, although no
// parser has read it. isOwn says that the filter is of the outer language, and so may be meant for that.
func (f *field) innerReads(p place, isOwn bool) bool {
	switch {
	case f.isWhole():
		return false
	case p.Filter == dotenv.XML:
		return !isOwn && strings.ContainsAny(p.before+p.after, "<>")
	case !p.addsQuotes():
		return false
	case f.block:
		setsVariable := p.Filter == dotenv.Shell && opensVariable.MatchString(p.before)
		return !isOwn || opensValue.MatchString(p.before) || setsVariable || strings.Contains(f.name, ".env") && isAssignment(p.before)
	}
	return !isOwn && opensArgument.MatchString(p.before)
}

var (
	urlBefore    = regexp.MustCompile(`(\w://[^\s;"']*|[?&][\w.-]+=)$`)
	assignment   = regexp.MustCompile(`^[\w.-]+=$`)
	isAssignment = assignment.MatchString
	isUnreserved = regexp.MustCompile(`^[\w.~-]*$`).MatchString

	// inertValue matches a value that has nothing which a shell or a list takes for syntax.
	inertValue = lazy.Regexp(`^[\pL\pN_/+][\pL\pN_./+=:@!~^-]*$`)
)

const needsURLEncode = "is a part of a URL, where some of its characters have a special meaning: " +
	"use | urlencode, or | text if the program does not decode that part"

func inURL(p place) bool { return urlBefore.MatchString(p.before) }

// embeddingFault says why a value without a filter could change the rest of the field's text, or returns "".
// That text may be a URL, a command or a connection string, whose syntax is unknown.
func (f *field) embeddingFault(x *substitution, p place) string {
	around := p.before + p.after
	isAll := len(strings.TrimSuffix(f.text, "\n")) == len(around)+markerSize
	sharesPunctuation := func(r rune) bool { return strings.ContainsRune("/+=:@!~^", r) && strings.ContainsRune(around, r) }
	switch {
	case f.isWhole(), x.fitsUnescaped(x.value):
		return ""
	case inURL(p):
		return needsURLEncode
	case p.fitsUnescaped(x.value), inertValue().MatchString(x.value) && !strings.ContainsFunc(x.value, sharesPunctuation):
		return ""
	case f.command != noCommand:
		return "is a part of a command, which its value could change: use | sh, or | text if no shell reads it"
	case isAll && isUnreserved(around):
		return ""
	case isAll && p.after == "" && isAssignment(p.before) && !strings.HasSuffix(f.text, "\n"): // With a line end it is a file.
		return ""
	case isAll && p.after == "" && authScheme.MatchString(p.before) && isOneLine(x.value):
		return ""
	}
	return "is a part of a longer string, where its value could have a special meaning: " +
		"use | text if the program takes that string literally, or | sh if it is a command. Otherwise store the whole string as one secret"
}

// expansionFault says why the reading program may expand the value after parsing, or returns "".
func (f *field) expansionFault(x *substitution, p place, l *language) string {
	switch {
	case (f.spring || f.compose) && openDefault.MatchString(p.before) && strings.ContainsAny(x.intended, "${}\n"):
		return "is the default of a variable, which cannot hold its value: write the reference alone"
	case f.spring && springVariable.MatchString(x.intended):
		return "has a value with ${...} or #{...}, which Spring expands, and no escape works in all versions of Spring: store another value"
	case f.block && p.isMisreadInEnv(x.value) && hintsOf(nil, f.name).isEnvFile(f.text):
		return misreadInEnv + "use | sh, whose single quotes Compose and a shell take literally"
	case f.spring, f.expands == nil, x.Filter != "", !f.expands.MatchString(x.value):
		return ""
	}
	advice := "has a value with $ or braces, which some programs expand: use | text if yours does not"
	if l == &yamlLanguage {
		advice += ", or | compose for Docker Compose"
	}
	return advice
}
