package yamlfile

import "bytes"

// deepLine returns the first line that opens more than maxDepth lists and blocks in a row, or 0. It lets such a text be
// refused before it is parsed. It never mistakes a string for structure, so it leaves what may be a string to the
// checks that follow the parser.
func deepLine(text []byte) int {
	number := 0
	scalarIndent := -1 // of the line that may have begun a block scalar
	for line := range bytes.Lines(text) {
		number++
		rest := bytes.TrimLeft(line, " ")
		indent := len(line) - len(rest)
		if scalarIndent >= 0 && (indent > scalarIndent || len(bytes.TrimSpace(rest)) == 0) {
			continue
		}
		if len(rest) > maxDepth && openers(rest) > maxDepth {
			return number
		}
		if mayLeaveQuoteOpen(rest) {
			return 0
		}
		scalarIndent = -1
		if bytes.ContainsAny(rest, "|>") {
			scalarIndent = indent
		}
	}
	return 0
}

// openers counts the brackets and dashes at the beginning of a line, with nothing but simple keys between them.
func openers(line []byte) (count int) {
	for {
		line = bytes.TrimLeft(line, " ")
		afterKey := bytes.TrimLeftFunc(line, inSimpleKey)
		switch {
		case bytes.HasPrefix(line, []byte("[")), bytes.HasPrefix(line, []byte("{")), bytes.HasPrefix(line, []byte("- ")):
			count++
			line = line[1:]
		case bytes.HasPrefix(afterKey, []byte(": ")):
			line = afterKey[1:]
		default:
			return count
		}
	}
}

func inSimpleKey(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '_' || r == '-' || r == '.' || r == '/'
}

func mayLeaveQuoteOpen(line []byte) bool {
	single, double := bytes.Count(line, []byte(`'`)), bytes.Count(line, []byte(`"`))
	return single%2 == 1 || double%2 == 1 || single > 0 && double > 0 || bytes.Contains(line, []byte(`\"`))
}
