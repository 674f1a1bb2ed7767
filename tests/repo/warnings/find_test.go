package warnings

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// warning is a message in the source after which a command or a request goes on.
type warning struct {
	place string
	// text lacks the label. If the literal only passes on other messages, text names its function.
	text string
}

var (
	label      = regexp.MustCompile(`^\s*(WARNING|warning|note): `)
	innerLabel = regexp.MustCompile(`\b(WARNING|warning|note): `)
	sentence   = regexp.MustCompile(`(^|[^%\w])[a-z]{2,} \S+ [a-z]+|[a-z]+ [a-z]+ `)
	warningID  = regexp.MustCompile(`(?i)warn`)
	// refusalID matches the constructors of errors, which end a command, and the calls that only search a text.
	refusalID = regexp.MustCompile(`^(E|Errorf|New|Invalid|Usage|refuse|refusal|MustCompile|Regexp|Contains|HasPrefix)$`)
)

// findAll returns the warnings in the product's source.
func findAll(t *testing.T, root string) (all []warning) {
	t.Helper()
	for _, folder := range []string{"client", "cmd", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, folder), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			found, err := find(path, nil)
			all = append(all, found...)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// find returns the warnings of one file. The arguments are those of parser.ParseFile.
func find(path string, source any) (found []warning, err error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	ast.PreorderStack(file, nil, func(n ast.Node, around []ast.Node) bool {
		text, isText := textOf(n)
		if !isText {
			return true
		}
		if innerLabel.MatchString(text) || sentence.MatchString(text) && isNamedWarning(around) {
			text = strings.Join(strings.Fields(label.ReplaceAllString(text, "")), " ")
			if !sentence.MatchString(text) {
				text = "in " + file.Name.Name + "." + functionOf(around)
			}
			found = append(found, warning{positions.Position(n.Pos()).String(), text})
		}
		return false
	})
	return found, nil
}

// textOf returns the text of a string literal, or of a sum that has one. Other operands count as %v.
func textOf(n ast.Node) (text string, isText bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		if n.Kind == token.STRING {
			text, err := strconv.Unquote(n.Value)
			return text, err == nil
		}
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			left, leftIsText := textOf(n.X)
			right, rightIsText := textOf(n.Y)
			return left + right, leftIsText || rightIsText
		}
	}
	return "%v", false
}

// isNamedWarning reports whether a function, call or variable around a text has "warn" in its name. An error is no
// warning. Nor is a line of a server's log, which no exit code follows.
func isNamedWarning(around []ast.Node) bool {
	for _, n := range slices.Backward(around) {
		var name string
		switch n := n.(type) {
		case *ast.FuncDecl:
			name = n.Name.Name
		case *ast.ValueSpec:
			name = n.Names[0].Name
		case *ast.AssignStmt:
			name = nameOf(n.Lhs[0])
		case *ast.KeyValueExpr:
			name = nameOf(n.Key)
		case *ast.CallExpr:
			name = nameOf(n.Fun)
			if refusalID.MatchString(name) || isLogCall(n) {
				return false
			}
		}
		if warningID.MatchString(name) {
			return true
		}
	}
	return false
}

func isLogCall(call *ast.CallExpr) bool {
	method, isMethod := call.Fun.(*ast.SelectorExpr)
	return isMethod && strings.Contains(strings.ToLower(nameOf(method.X)), "log")
}

// nameOf returns the last name in an expression such as a, a.b, a.b() or a.b[i].
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.CallExpr:
		return nameOf(e.Fun)
	case *ast.IndexExpr:
		return nameOf(e.X)
	}
	return ""
}

func functionOf(around []ast.Node) string {
	for _, n := range around {
		if function, ok := n.(*ast.FuncDecl); ok {
			return function.Name.Name
		}
	}
	return ""
}

func TestFindKnowsEachFormOfAWarning(t *testing.T) {
	const source = `package p
func a() {
	note("WARNING: the first is " + name + " and goes on")
	note("note: %s", other)
	note("stored two secrets in it")
	m.Warnings = append(m.Warnings, "the second has no label")
	logger.Warn("a line of the log")
}
func roleWarnings() ([]string, error) { return []string{"the third is returned"}, errors.New("this is an error") }
`
	found, err := find("p.go", source)
	if err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, w := range found {
		texts = append(texts, w.text)
	}
	want := []string{"the first is %v and goes on", "in p.a", "the second has no label", "the third is returned"}
	if !slices.Equal(texts, want) {
		t.Errorf("found %q, want %q", texts, want)
	}
}
