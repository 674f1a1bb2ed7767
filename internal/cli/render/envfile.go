package render

import (
	"regexp"

	"github.com/dsvault/dsv/internal/dotenv"
)

var (
	envFiles = extension(`env`)

	// codeFiles are no .env files, even with a name like test.env.js.
	codeFiles = extension(`[cm]?[jt]s|py|rb|tfvars|hcl`)

	setsEnv = regexp.MustCompile(`^\s*(export\s+)?[\w.-]+\s*=\s*$`)
)

const (
	expandsInEnv = "has a value with $ or `, which Compose, a shell or dotenv-expand would expand in the double quotes of its filter: "
	useEnvRender = "remove the filter, and use dsvctl env render --dialect NAME, which quotes for the program that reads the file"
	escapesInEnv = `writes escapes such as \u0026 for &, which most readers of .env files take for text: ` + useEnvRender
)

// isEnvFile reports whether a text is named like a .env file, and nothing tells another language.
func (h hints) isEnvFile(text string) bool {
	if !h.isNamed(envFiles) || h.isNamed(codeFiles) {
		return false
	}
	told, _ := h.candidates(text)
	return len(told) == 0
}

// quotesEnvValue reports whether the filter puts double quotes around the value of a line like NAME=value.
func (p place) quotesEnvValue() bool {
	return p.addsQuotes() && p.Filter != dotenv.Shell && setsEnv.MatchString(p.before)
}

// mayExpandInEnv reports whether a reader of a .env file may expand a part of the value in those quotes.
func (p place) mayExpandInEnv(value string) bool {
	return p.quotesEnvValue() && expandsInQuotes.MatchString(value)
}
