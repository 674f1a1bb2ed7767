package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

// parsed caches the result of productFiles by release.
var parsed = struct {
	sync.Mutex
	files map[*release.Release][]*ast.File
}{files: map[*release.Release][]*ast.File{}}

// productFiles returns the Go files of a release's packages and programs, without tests.
func productFiles(t *testing.T, r *release.Release) []*ast.File {
	t.Helper()
	parsed.Lock()
	defer parsed.Unlock()
	if files, ok := parsed.files[r]; ok {
		return files
	}
	root := r.Source(t)
	paths, err := filepath.Glob(filepath.Join(root, "*.go"))
	must(t, err)
	for _, folder := range []string{"client", "cmd", "internal"} {
		must(t, filepath.WalkDir(filepath.Join(root, folder), func(path string, _ fs.DirEntry, err error) error {
			paths = append(paths, path)
			return err
		}))
	}
	var files []*ast.File
	for _, path := range paths {
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution|parser.ParseComments)
			must(t, err)
			files = append(files, file)
		}
	}
	parsed.files[r] = files
	return files
}

// literals returns the string literals of a release that match a regular expression as a whole.
func literals(t *testing.T, r *release.Release, pattern string) facts {
	t.Helper()
	whole := regexp.MustCompile("^(?:" + pattern + ")$")
	found := facts{}
	for _, file := range productFiles(t, r) {
		for node := range ast.Preorder(file) {
			literal, ok := node.(*ast.BasicLit)
			if !ok {
				continue
			}
			text, err := strconv.Unquote(literal.Value)
			if err == nil && whole.MatchString(text) {
				found[text] = true
			}
		}
	}
	if len(found) == 0 {
		t.Fatalf("the sources of %s have no %s", r.Name, pattern)
	}
	return found
}

// structTypes returns the struct types of a release by qualified name, such as "node.Config".
func structTypes(t *testing.T, r *release.Release) map[string]*ast.StructType {
	t.Helper()
	types := map[string]*ast.StructType{}
	for _, file := range productFiles(t, r) {
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok {
				continue
			}
			if fields, ok := spec.Type.(*ast.StructType); ok {
				types[file.Name.Name+"."+spec.Name.Name] = fields
			}
		}
	}
	return types
}
