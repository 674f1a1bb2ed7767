package dotenv

import "bytes"

// These limit the text of a file, or of all files that are read together.
const (
	MaxText  = 1 << 20 // bytes
	MaxLines = 50_000
)

// Size is the amount of text in one or more files. Memory and time for parsing grow with it.
type Size struct{ Bytes, Lines int }

// Add returns the size with one more file.
func (s Size) Add(text []byte) Size {
	s.Bytes += len(text)
	s.Lines += bytes.Count(text, []byte("\n"))
	if len(text) > 0 && text[len(text)-1] != '\n' {
		s.Lines++
	}
	return s
}

// Excess names the limit that the size is beyond, or returns "".
func (s Size) Excess() string {
	switch {
	case s.Bytes > MaxText:
		return "1 MiB"
	case s.Lines > MaxLines:
		return "50,000 lines"
	}
	return ""
}

// maxSigns bounds the characters that can begin a variable or a reference. Each of those costs memory, like a line.
const maxSigns = 500_000

// ParseExcess names what a text has too many of to be parsed, or returns "". It is for the readers that take more
// than MaxText.
func ParseExcess(text []byte) string {
	signs := 0
	for _, sign := range []byte("$`(") {
		signs += bytes.Count(text, []byte{sign})
	}
	if signs > maxSigns {
		return "500,000 of the characters $, ` and ("
	}
	return Size{Lines: Size{}.Add(text).Lines}.Excess()
}
