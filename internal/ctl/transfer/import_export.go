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

// isExportIn is isExport for the text of Secrets.EncodeEnv.
func isExportIn(text []byte, d dotenv.Dialect) bool {
	return isExport(text, text, d, func(all Secrets) ([]byte, error) { return all.EncodeEnv(d) })
}

// isExport reports whether text is, byte for byte, what encode writes for the variables that lines has in a dialect. Then
// it is known how its quotes are meant. A comment, an empty line or another order shows that someone else has written it.
func isExport(text, lines []byte, d dotenv.Dialect, encode func(Secrets) ([]byte, error)) bool {
	variables, faults := d.Read(lines)
	all := Secrets{}
	for _, v := range variables {
		all[v.Name] = v.Value
	}
	defer func() {
		for _, v := range variables {
			v.Value.Wipe()
		}
	}()
	if len(faults) > 0 {
		return false
	}
	again, err := encode(all)
	defer clear(again)
	return err == nil && bytes.Equal(again, text)
}

// shellExport returns the assignments of an export in the format sh:export or sh, or false if text is none. The second
// looks like a .env file, so only the name of its file shows that it is meant for a shell.
func shellExport(name string, text []byte) (lines []byte, found bool) {
	if lines = text[:bytes.LastIndex(text, []byte("\nexport "))+1]; len(lines) > 0 && isExport(text, lines, shell(), Secrets.EncodeShellExport) {
		return lines, true
	}
	return text, path.Ext(name) == ".sh" && isExportIn(text, shell())
}
