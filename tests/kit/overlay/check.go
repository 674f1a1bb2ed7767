package overlay

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// Checker finds out whether edits still compile, in a fraction of the time that a build takes. It checks the types of
// the changed packages, against the compiled form of the unchanged ones.
type Checker struct {
	root     string
	packages []listed // each after those that it imports
	files    *token.FileSet
	compiled types.Importer
}

// listed is what go list says of a package.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

// NewChecker returns a Checker for edits of the packages that match the patterns, and of all that these import.
// The packages must include all that the edits import.
func NewChecker(root string, patterns ...string) (*Checker, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("go", append([]string{"list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles"}, patterns...)...)
	cmd.Dir = root
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, &stderr)
	}
	c := &Checker{root: root, files: token.NewFileSet()}
	exports := map[string]string{}
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); {
		var p listed
		if err := list.Decode(&p); err != nil {
			return nil, err
		}
		c.packages = append(c.packages, p)
		exports[p.ImportPath] = p.Export
	}
	c.compiled = importer.ForCompiler(c.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	return c, nil
}

// Check fails unless the edits find their texts, and each changed package has correct types. An edit cannot use
// what another one adds to a different package.
func (c *Checker) Check(edits []Edit) error {
	changed, err := Apply(c.root, edits)
	if err != nil {
		return err
	}
	var errs []error
	for _, p := range c.packages {
		if p.hasAny(changed) {
			errs = append(errs, c.checkPackage(p, changed))
		}
	}
	return errors.Join(errs...)
}

func (p listed) hasAny(changed map[string]string) bool {
	for path := range changed {
		if filepath.Dir(path) == p.Dir {
			return true
		}
	}
	return false
}

func (c *Checker) checkPackage(p listed, changed map[string]string) error {
	var files []*ast.File
	for _, name := range p.GoFiles {
		path := filepath.Join(p.Dir, name)
		var source any // If it is nil, the parser reads the file.
		if text, ok := changed[path]; ok {
			source = text
		}
		file, err := parser.ParseFile(c.files, path, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, file)
	}
	_, err := (&types.Config{Importer: c.compiled}).Check(p.ImportPath, c.files, files, nil)
	return err
}
