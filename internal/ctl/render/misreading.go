package render

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var (
	// ordinaryValue matches words, paths, addresses and base64, in which no common language expands anything.
	ordinaryValue = lazy.Regexp(`^[\w ./+=:-]*$`)

	// otherLanguages matches the names of files that may parse as a filter's language, although they are in another.
	otherLanguages = lazy.Regexp(`\.(rb|php|p[lm]|py|[cm]?[jt]s|tf|tfvars|hcl|nomad|groovy|gradle|kts?|exs?|nix|ps1|dart|lua|mk|service)(\.|$)|^(make|jenkins|vagrant)file`)

	// These match the names and the lines of files for Python's configparser, systemd and cron.
	percentFiles = lazy.Regexp(`\.(cfg|ini|service)(\.|$)|cron`)
	percentLine  = lazy.Regexp(`(?m)^(\[.+\]\s*$|@[a-z]+\s|[\d*][\d*/,-]*([ \t]+[\w*/,-]+){4}\s)`)

	// These match lines of a manifest that does not parse, such as a template of Helm.
	secretKind = lazy.Regexp(`(?m)^kind: *["']?Secret\b`)
	topKey     = lazy.Regexp(`(?m)^(\w+):`)
)

const (
	decodedAsBase64 = "is in a field that is decoded as base64, so the program would get other bytes: use | b64, or | text if the secret is stored in base64"
	unknownLanguage = "has a value with special characters, which the program may expand or unescape in a language that render does not know: " +
		"if it takes them literally, use | text inside any quotes that it needs. Otherwise use | b64, and decode it there"
	unknownPercent = "is written with %, which Python's configparser, systemd and cron treat specially: " +
		"put | configparser before | urlencode for Python, or | text if your program takes % literally"
)

// misreadings lists the references whose values fit the syntax of the document, but which its reader may change.
// No fault contains a part of a value.
func (d *document) misreadings(values []string) (all []dsv.Fault) {
	add := func(p place, detail string) {
		isVouchedFor := p.Filter == dotenv.Raw || p.Filter == dotenv.Text
		if detail != "" && !isVouchedFor {
			all = append(all, p.fault(detail))
		}
	}
	isMistaken := !d.detected && d.hints.isNamed(otherLanguages())
	parsed := map[int]bool{}
	for _, f := range d.fields {
		if f.inner != nil && !f.base64 && !isMistaken {
			all = append(all, f.inner.misreadings(values)...)
		}
		for _, p := range f.places {
			parsed[p.index] = !isMistaken
			if !isMistaken {
				add(p, f.misreading(p, values[p.index]))
			}
		}
	}
	for _, p := range d.places {
		switch {
		case parsed[p.index], d.detected:
		case p.Filter != dotenv.Base64 && !p.commented && isUnderBase64Key(d.text, p):
			add(p, decodedAsBase64)
		case !d.knowsReader(p):
			add(p, p.unknownMisreading(values[p.index], d.hints, d.text))
		}
	}
	return all
}

// isUnderBase64Key judges by the lines alone whether Kubernetes decodes what stands at p.
func isUnderBase64Key(text string, p place) bool {
	const separator = "\n---"
	above := text[max(0, strings.LastIndex(text[:p.at], separator)):p.at]
	below, _, _ := strings.Cut(text[p.at:], separator)
	keys := topKey().FindAllStringSubmatch(above, -1)
	if len(keys) == 0 {
		return false
	}
	key := keys[len(keys)-1][1]
	return key == "binaryData" || key == "data" && secretKind().MatchString(above+below)
}

// knowsReader reports whether the name of a file that no parser has read shows how its reader will treat this reference.
func (d *document) knowsReader(p place) bool {
	if d.isEnv || d.hints.isNamed(customEscapeFiles) {
		return p.addsQuotes() || p.Encoded
	}
	return d.hints.isNamed(yamlLanguage.files) || d.hints.isNamed(tomlLanguage.files) || d.hints.isNamed(jsonFiles)
}

// misreading says how the reader of the field may change the value at p, or returns "".
func (f *field) misreading(p place, value string) string {
	isUnknownFile := f.block && f.inner == nil && !f.isWhole() && strings.Contains(f.name, ".")
	switch {
	case f.base64 && p.Filter != dotenv.Base64:
		return decodedAsBase64
	case isUnknownFile:
		return p.unknownMisreading(value, hintsOf(nil, f.name), f.text)
	case f.anyINI && p.Encoded && strings.Contains(value, "%"):
		return unknownPercent
	}
	return ""
}

// unknownMisreading says what the reader of a text in an unknown language may change in the value, or returns "".
// Only programming languages give a meaning to characters like @ and # between quotes. Elsewhere, a filter is believed
// if its quotes expand nothing, or if the text begins like its language.
func (p place) unknownMisreading(value string, h hints, text string) string {
	isComment := strings.HasPrefix(strings.TrimSpace(p.before), "# ")
	switch {
	case isComment, ordinaryValue().MatchString(value):
		return ""
	case p.Encoded && strings.Contains(value, "%") && (h.isNamed(percentFiles()) || percentLine().MatchString(text)):
		return unknownPercent
	case p.Encoded:
		return ""
	case h.isNamed(otherLanguages()):
		return unknownLanguage
	case fitsBetweenQuotes(value), p.Filter == dotenv.Shell, p.Filter == dotenv.JSON && jsonStart.MatchString(text):
		return ""
	}
	return unknownLanguage
}
