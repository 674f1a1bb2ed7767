package render

import (
	"regexp"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var (
	envFiles = extension(`env`)

	// codeFiles are no .env files, even with a name like test.env.js.
	codeFiles = extension(`[cm]?[jt]s|py|rb|tfvars|hcl`)

	setsEnv = regexp.MustCompile(`^\s*(export\s+)?[\w.-]+\s*=\s*$`)

	codePointEscape = regexp.MustCompile(`[^\\](\\\\)*\\u`)
)

const (
	misreadInEnv = "has a value with $, `, & or the like, which .env parsers misread inside the double quotes that its filter adds: "
	useEnvRender = "remove the filter, and use dsvctl env render --format NAME, which quotes for the program that reads the file"
)

// isEnvFile reports whether a text is named like a .env file, and nothing indicates another language.
func (h hints) isEnvFile(text string) bool {
	if !h.isNamed(envFiles) || h.isNamed(codeFiles) {
		return false
	}
	detected, _ := h.candidates(text)
	return len(detected) == 0
}

// isMisreadInEnv reports whether the filter puts double quotes around the value of a line like NAME=value, in which a
// reader may expand a part of it, or keep an escape such as \u0026 as text.
func (p place) isMisreadInEnv(value string) bool {
	if !p.addsQuotes() || p.Filter == dotenv.Shell || !setsEnv.MatchString(p.before) {
		return false
	}
	quoted, _ := p.Filter.Apply([]byte(value)) // Values has refused what the filter cannot hold.
	return expandsInQuotes.MatchString(value) || codePointEscape.Match(quoted)
}
