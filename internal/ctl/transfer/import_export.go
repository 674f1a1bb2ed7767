package transfer

import (
	"bytes"
	"path"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

func shell() dotenv.Dialect {
	sh, _ := dotenv.ParseDialect("sh") // That name is known.
	return sh
}

// shellExport returns the assignments of an export in the format sh:export or sh, or false if text is none. The second
// looks like a .env file, so only the name of its file shows that it is meant for a shell.
func shellExport(name string, text []byte) (lines []byte, found bool) {
	lines = text[:bytes.LastIndex(text, []byte("\nexport "))+1]
	if names := shell().ExportedNames(lines); names != nil && bytes.Equal(text[len(lines):], exportLine(names)) {
		return lines, true
	}
	return text, path.Ext(name) == ".sh" && shell().ExportedNames(text) != nil
}
