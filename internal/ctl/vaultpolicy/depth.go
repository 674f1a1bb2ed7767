package vaultpolicy

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
	jsonscanner "github.com/hashicorp/hcl/json/scanner"
	jsontoken "github.com/hashicorp/hcl/json/token"
)

// maxDepth bounds the recursion and the memory of HCL's parsers, which have no limit of their own.
const maxDepth = 100

func isJSON(text []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) }

func checkDepth(text []byte) error {
	depth := 0
	for line, word := range tokens(text) {
		switch word {
		case "[", "{":
			depth++
		case "]", "}":
			depth = max(depth-1, 0)
		}
		if depth > maxDepth {
			return fmt.Errorf("line %d: it is nested more than %d deep", line, maxDepth)
		}
	}
	return nil
}

// tokens yields the line and the text of each token as the parser will see it. It leaves the errors to the parser.
func tokens(text []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		if isJSON(text) {
			s := jsonscanner.New(text)
			s.Error = func(jsontoken.Pos, string) {}
			for t := s.Scan(); t.Type != jsontoken.EOF && yield(t.Pos.Line, t.Text); {
				t = s.Scan()
			}
			return
		}
		s := scanner.New(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")))
		s.Error = func(token.Pos, string) {}
		for t := s.Scan(); t.Type != token.EOF && yield(t.Pos.Line, t.Text); {
			t = s.Scan()
		}
	}
}
