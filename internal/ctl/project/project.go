// Package project reads and writes the project file, which gives the commands in a repository their environments and
// their .env files. The file is untrusted. So it can hold no address or command, and takes effect only
// with the settings that the user has accepted for its directory.
package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/ctl/outfile"
)

// FileName is the name of a project file.
const FileName = ".dsv.yaml"

// misspeltName marks a project too, but cannot be accepted: earlier releases would ignore that file.
const misspeltName = ".dsv.yml"

// HowToAccept says what to type so that a project file takes effect.
func HowToAccept(path string) string {
	if filepath.Base(path) == misspeltName {
		return "rename it to " + FileName + " and run dsvctl setup"
	}
	return "run dsvctl setup"
}

// The limits keep a file small enough for a user to review all that they accept.
const (
	maxSize         = 16 << 10
	maxNamespaces   = 16
	maxEnvironments = 32
	maxPath         = 255
)

// Settings are the content of a project file. Each may be left out. Their JSON form is what a user has accepted, so a
// new field must be omitted when it is empty.
type Settings struct {
	Context    string   `yaml:"context,omitempty" json:"context,omitempty"`
	Namespaces []string `yaml:"namespaces,omitempty,flow" json:"namespaces,omitempty"` // later ones win
	EnvFile    string   `yaml:"env_file,omitempty" json:"env_file,omitempty"`          // from the file's directory, with slashes

	// PersonalFile is like EnvFile, for the file in which a developer overrides variables. It need not exist.
	PersonalFile string       `yaml:"personal_file,omitempty" json:"personal_file,omitempty"`
	Environments Environments `yaml:"environments,omitempty" json:"environments,omitempty"`
}

// Check refuses settings that a project file may not have.
func (s Settings) Check() error {
	shared := Environment{Context: s.Context, Namespaces: s.Namespaces, EnvFile: s.EnvFile, PersonalFile: s.PersonalFile}
	if err := shared.check(); err != nil {
		return err
	}
	return s.Environments.check()
}

// isInside reports whether a path is empty, or a plain one below the project's directory.
func isInside(path string) bool {
	isInvalid := func(r rune) bool { return r == '\\' || !unicode.IsPrint(r) }
	return path == "" || filepath.IsLocal(path) && len(path) <= maxPath && !strings.ContainsFunc(path, isInvalid)
}

// File is a project file. The zero File stands for none.
type File struct {
	Path string `json:"file"`
	Settings
}

// WorkingDir returns the working directory with links resolved, so that a project has one path.
func WorkingDir() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil { // On Windows, that fails below a junction.
		dir = resolved
	}
	return dir, nil
}

// FindFiles lists the project files in dir and its parents, the nearest first. It reads none.
func FindFiles(dir string) (paths []string) {
	for {
		for _, name := range []string{FileName, misspeltName} {
			path := filepath.Join(dir, name)
			if _, err := os.Lstat(path); err == nil {
				paths = append(paths, path)
				break
			}
		}
		if filepath.Dir(dir) == dir {
			return paths
		}
		dir = filepath.Dir(dir)
	}
}

// Read reads a project file, whether it is accepted or not. It refuses a link, which could lead to any file of the user.
func Read(path string) (File, error) {
	f := File{Path: path}
	if filepath.Base(path) == misspeltName {
		return f, fmt.Errorf("%s is not read under that name: %s", path, HowToAccept(path))
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return f, fmt.Errorf("%s is a link or a special file: a project file must be a regular file", path)
	}
	text, err := textfile.ReadAtMost(path, maxSize)
	if err != nil {
		return f, err
	}
	d := yamlfile.Decoder{SkipNull: true}
	if err = d.Unmarshal(text, &f.Settings); err == nil {
		err = f.Check()
	}
	if err != nil {
		return f, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

const heading = "# The settings of dsvctl for this project. They take effect once you have accepted them with: dsvctl setup\n"

// Write saves the file. It keeps the comments and the order of the one that it replaces.
func (f File) Write(ctx context.Context) error {
	old, err := textfile.ReadAtMost(f.Path, maxSize)
	if errors.Is(err, fs.ErrNotExist) {
		old = []byte(heading)
	} else if err != nil {
		return err
	}
	text, err := yamlfile.Rewrite(old, f.Settings, "environments")
	if err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	if len(text) > maxSize {
		return fmt.Errorf("%s would be larger than the %d KiB that a project file may have", f.Path, maxSize>>10)
	}
	return write(ctx, f.Path, text, 0o644)
}

func write(ctx context.Context, path string, text []byte, mode fs.FileMode) error {
	file, err := outfile.Prepare(ctx, path, 0, mode)
	if err != nil {
		return err
	}
	return file.Commit(text)
}

// TemplateOf returns the name of an environment's .env file, or "" if it has none.
func (s Settings) TemplateOf(e Environment) string { return cmp.Or(e.EnvFile, s.EnvFile) }

// EnvPath returns the path of an environment's .env file, or "" if it has none. No link may lead out of the project.
func (f File) EnvPath(e Environment) (string, error) { return f.pathOf(f.TemplateOf(e)) }

// PersonalPath is like EnvPath for the personal file of an environment. It returns "" too if that file does not exist.
func (f File) PersonalPath(e Environment) (string, error) {
	name := cmp.Or(e.PersonalFile, f.PersonalFile)
	if _, err := os.Lstat(filepath.Join(filepath.Dir(f.Path), name)); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return f.pathOf(name)
}

func (f File) pathOf(name string) (string, error) {
	if name == "" {
		return "", nil
	}
	dir := filepath.Dir(f.Path)
	path := filepath.Join(dir, name)
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", fmt.Errorf("the .env file of %s cannot be read: %w", f.Path, err)
	}
	if inside, err := filepath.Rel(dir, target); err != nil || !filepath.IsLocal(inside) {
		return "", fmt.Errorf("%s points outside the project: if you intend this, give it to dsvctl run as --env-file", path)
	}
	return path, nil
}
