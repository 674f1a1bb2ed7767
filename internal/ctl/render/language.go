package render

import (
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// language is a syntax whose strings can be found and escaped.
type language struct {
	name    string
	files   *regexp.Regexp           // matches a name in lower case
	begins  func(text string) bool   // if not nil, recognizes a text that has no such name
	filters []dotenv.Filter          // that write this language
	scan    func(*scan, hints) error // fails for a text in another language
}

// languages are tried in this order.
var languages = []*language{&jsonLanguage, &yamlLanguage, &xmlLanguage, &tomlLanguage, &iniLanguage, &propertiesLanguage, &shellLanguage}

// extension matches a name with one of these extensions, which others may follow, as in config.yaml.dsv.
func extension(alternatives string) *regexp.Regexp {
	return regexp.MustCompile(`\.(` + alternatives + `)(\.|$)`)
}

var (
	errOtherLanguage = errors.New("the text is in another language")
	errTooDeep       = errors.New("the template is nested too deeply to be checked: split it")
)

// tooDeepIf returns errTooDeep for a parser's error that has that phrase, and else err. The parsers have no type for it.
func tooDeepIf(err error, phrase string) error {
	if err != nil && strings.Contains(err.Error(), phrase) {
		return errTooDeep
	}
	return err
}

// scan is one pass of a parser over a text.
type scan struct {
	text   string
	fields []*field // those with a marker

	// outline has the structure of the text with its decoded strings. A language of lines has none, because
	// its escapes cannot leave their line.
	outline strings.Builder
}

// addToOutline appends pieces to the outline.
func (s *scan) addToOutline(pieces ...string) {
	for _, piece := range pieces {
		s.outline.WriteByte(0)
		s.outline.WriteString(piece)
	}
}

// hints indicate the language and the reader of a text, apart from the text itself.
type hints struct {
	names   []string // without directories and in lower case, the most significant first
	filters []dotenv.Filter
}

func hintsOf(places []place, paths ...string) (h hints) {
	for _, path := range slices.Backward(paths) {
		h.names = append(h.names, strings.ToLower(filepath.Base(path)))
	}
	for _, p := range places {
		namesReader := !p.Encoded || p.Filter == dotenv.ConfigParser // That reader needs the % of a URL doubled.
		if namesReader && !h.uses(p.Filter) {
			h.filters = append(h.filters, p.Filter)
		}
	}
	return h
}

func (h hints) uses(f dotenv.Filter) bool { return slices.Contains(h.filters, f) }

func (h hints) isNamed(files *regexp.Regexp) bool {
	return files != nil && slices.ContainsFunc(h.names, files.MatchString)
}

// candidates lists the languages that are detected from a name or the text, and then those that only a filter suggests.
func (h hints) candidates(text string) (detected, suggested []*language) {
	for _, name := range h.names {
		matchIndex := func(l *language) int { return append(l.files.FindStringIndex(name), -1)[0] }
		last := slices.MaxFunc(languages, func(a, b *language) int { return matchIndex(a) - matchIndex(b) })
		if matchIndex(last) >= 0 && !slices.Contains(detected, last) {
			detected = append(detected, last)
		}
	}
	if h.isNamed(customEscapeFiles) || len(detected) > 0 && detected[0] == &yamlLanguage { // Much of these would parse as a script.
		return detected, nil
	}
	for _, l := range languages {
		switch {
		case slices.Contains(detected, l):
		case l.begins != nil && l.begins(text):
			detected = append(detected, l)
		case slices.ContainsFunc(l.filters, h.uses):
			suggested = append(suggested, l)
		}
	}
	return detected, suggested
}

// asUTF8 replaces each byte that is not UTF-8 by a letter, for a parser that would refuse it. Offsets stay.
func asUTF8(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	out := []byte(text)
	for at, r := range text {
		if r == utf8.RuneError && !strings.HasPrefix(text[at:], string(utf8.RuneError)) {
			out[at] = 'x'
		}
	}
	return string(out)
}
