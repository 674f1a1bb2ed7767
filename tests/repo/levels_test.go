package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A comparison of levels elsewhere would be a rule that the table of internal/format lacks.
func TestOnlyPackageFormatComparesLevels(t *testing.T) {
	isProduct := func(file string) bool {
		isExempt := strings.HasPrefix(file, "tests/") || strings.HasPrefix(file, "internal/format/")
		return strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go") && !isExempt
	}
	namesLevel := regexp.MustCompile(`(?i:level)(\(\))?\)? [<>]|(?i:level)(\(\))?\)?$|\bformat\.[A-Z]`).MatchString
	namesLogLevel := regexp.MustCompile(`slog\.Level|LogLevel`).MatchString
	for file, text := range repositoryFiles(t, isProduct) {
		files := token.NewFileSet()
		parsed, err := parser.ParseFile(files, file, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(parsed) {
			e, ok := node.(*ast.BinaryExpr)
			if !ok || !slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, e.Op) {
				continue
			}
			if written := types.ExprString(e); namesLevel(written) && !namesLogLevel(written) {
				t.Errorf("%s: %s: ask a method of format.Level instead", files.Position(e.Pos()), written)
			}
		}
	}
}
