package transfer

import (
	"bytes"

	"github.com/dsvault/dsv/internal/dotenv"
)

func shell() dotenv.Dialect {
	sh, _ := dotenv.ParseDialect("sh") // That name is known.
	return sh
}

// isExport reports whether text is, byte for byte, what an export in a dialect writes for the variables of lines. Then
// it is known how its quotes are meant. A comment, an empty line or another order shows that someone else has written it.
func isExport(text, lines []byte, d dotenv.Dialect) bool {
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
	again, err := all.EncodeEnv(d)
	defer clear(again)
	return err == nil && bytes.Equal(again, text)
}

// shellExport returns the assignments of an export in the format sh, or false if text is none.
func shellExport(text []byte) (lines []byte, found bool) {
	lines = text[:bytes.LastIndex(text, []byte("\nexport "))+1]
	return lines, len(lines) > 0 && isExport(text, lines, shell())
}
