package compat

import (
	"cmp"
	"go/ast"
	"go/types"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

// publicPackages returns the packages of a release that other modules may import.
func publicPackages(t *testing.T, r *release.Release) []string {
	t.Helper()
	return strings.Fields(r.Run(t, "go", "list", ".", "./client/..."))
}

func TestGoAPI(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		return goBreaks(t, old, release.Tree)
	})
}

// Seen backwards, what 0.6 has added is lost.
func TestGoAPIComparisonCanFail(t *testing.T) {
	release.Require(t)
	t.Parallel()
	expectBreak(t, goBreaks(t, release.Named("0.6"), release.Named("0.5")), "dsv.Mount.PlainValues: removed")
}

// goBreaks returns the incompatible changes that apidiff finds, each with the name of its package in front. It leaves
// out the names that were deprecated.
func goBreaks(t *testing.T, from, to *release.Release) []string {
	t.Helper()
	tool := apidiff(t)
	oldExports := filepath.Join(t.TempDir(), "exports")
	deprecated := deprecatedNames(t, from)
	var breaks []string
	for _, pkg := range publicPackages(t, from) {
		from.Run(t, tool, "-w", oldExports, pkg)
		for line := range strings.Lines(to.Run(t, tool, "-incompatible", oldExports, pkg)) {
			line = path.Base(pkg) + "." + strings.TrimSpace(strings.TrimPrefix(line, "- "))
			name, _, _ := strings.Cut(withoutPointer.Replace(line), ":")
			if !deprecated[name] {
				breaks = append(breaks, line)
			}
		}
	}
	return breaks
}

// withoutPointer turns apidiff's "(*Client).Get" into "Client.Get".
var withoutPointer = strings.NewReplacer("(*", "", ")", "")

// deprecatedNames returns the names that a release's comments mark, such as "client.Found" and "dsv.Secret.GobEncode".
func deprecatedNames(t *testing.T, r *release.Release) facts {
	t.Helper()
	names := facts{}
	for _, file := range productFiles(t, r) {
		add := func(doc *ast.CommentGroup, owner string, idents ...*ast.Ident) {
			for _, ident := range idents {
				if strings.Contains(doc.Text(), "Deprecated: ") {
					names[file.Name.Name+"."+owner+ident.Name] = true
				}
			}
		}
		for _, decl := range file.Decls {
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				owner := ""
				if decl.Recv != nil {
					owner = strings.TrimPrefix(types.ExprString(decl.Recv.List[0].Type), "*") + "."
				}
				add(decl.Doc, owner, decl.Name)
			case *ast.GenDecl:
				for _, spec := range decl.Specs {
					switch spec := spec.(type) {
					case *ast.ValueSpec:
						add(cmp.Or(spec.Doc, decl.Doc), "", spec.Names...)
					case *ast.TypeSpec:
						add(cmp.Or(spec.Doc, decl.Doc), "", spec.Name)
						if block, ok := spec.Type.(*ast.StructType); ok {
							for _, field := range block.Fields.List {
								add(field.Doc, spec.Name.Name+".", field.Names...)
							}
						}
					}
				}
			}
		}
	}
	return names
}

// apidiff returns the path of the program. It is a tool of the module in tools, so that it stays out of go.mod.
func apidiff(t *testing.T) string {
	t.Helper()
	cmd := exec.Command("go", "tool", "-n", "apidiff")
	cmd.Dir = filepath.Join(release.Root(t), "tools")
	release.UseOwnModule(cmd)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}
