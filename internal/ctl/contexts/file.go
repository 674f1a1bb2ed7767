package contexts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/userdir"
	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// Set is the content of the file.
type Set struct {
	Current  string             `yaml:"current,omitempty" json:"current,omitempty"`
	Contexts map[string]Context `yaml:"contexts" json:"contexts"`

	// Automatic means that the user has not chosen Current. A config.yaml that is written later then takes precedence.
	Automatic bool `yaml:"automatic,omitempty" json:"-"`
}

// Use makes a context the current one by the user's choice. With "", no context is current.
func (s *Set) Use(name string) {
	s.Current = name
	s.Automatic = false
}

// Names returns the names of all contexts, sorted.
func (s *Set) Names() []string { return slices.Sorted(maps.Keys(s.Contexts)) }

// Get returns a context, or an error that names those that exist.
func (s *Set) Get(name string) (Context, error) {
	c, found := s.Contexts[name]
	switch {
	case found:
		return c, nil
	case len(s.Contexts) == 0:
		return c, fmt.Errorf("there is no context %s: add it with dsvctl context add", name)
	}
	return c, fmt.Errorf("there is no context %s, only %s: add it with dsvctl context add", name, strings.Join(s.Names(), ", "))
}

// File is a user's contexts.yaml.
type File struct {
	path   string // "" if the user has no home directory
	getenv func(string) string
}

// For returns the file of the user who has this environment.
func For(getenv func(string) string) File {
	return File{path: userdir.Config(getenv, "contexts.yaml"), getenv: getenv}
}

// Load reads the file, which need not exist.
// A key that this release does not know is an error, since it may request a protection that this release lacks.
func (f File) Load() (Set, error) {
	s := Set{Contexts: map[string]Context{}}
	d := yamlfile.Decoder{SkipNull: true}
	if err := d.Read(f.path, &s); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Set{}, err
	}
	for name, c := range s.Contexts {
		if err := CheckName(name); err != nil {
			return Set{}, fmt.Errorf("%s: %w", f.path, err)
		}
		if len(c.Addr) == 0 {
			return Set{}, fmt.Errorf("%s: the context %s has no addr", f.path, name)
		}
		for _, path := range c.Files() {
			if *path != "" && !filepath.IsAbs(*path) { // The working directory may be an untrusted repository.
				*path = filepath.Join(filepath.Dir(f.path), *path)
			}
		}
		s.Contexts[name] = c
	}
	if s.Automatic && f.configNamesCluster() {
		s.Use("")
	}
	return s, nil
}

const heading = "# dsvctl context and dsvnode dev rewrite this file, and keep no comments.\n"

// Update changes the file under a lock. After an error the file is unchanged.
func (f File) Update(ctx context.Context, change func(*Set) error) error {
	return f.locked(ctx, func() error { return f.update(change) })
}

func (f File) locked(ctx context.Context, do func() error) error {
	if f.path == "" {
		return errors.New("there is no place for contexts: set HOME or XDG_CONFIG_HOME")
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	unlock, err := disk.AwaitLock(ctx, f.path+".lock")
	if err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	defer func() { _ = unlock() }()
	return do()
}

func (f File) update(change func(*Set) error) error {
	s, err := f.Load()
	if err != nil {
		return err
	}
	if err := change(&s); err != nil {
		return err
	}
	text, err := yaml.Marshal(s)
	if err != nil {
		return err
	}
	path := f.path
	if target, err := filepath.EvalSymlinks(path); err == nil { // Users link their settings into a repository.
		path = target
	}
	if err := disk.WritePrivate(path, append([]byte(heading), text...)); err != nil {
		return err
	}
	_ = f.updateLearned(func(l learnedState) { l.keepOnly(s) }) // If learned.yaml is faulty, the next command that needs it reports that.
	return nil
}

// Put adds a context to s, or replaces it. A new one becomes current if no other cluster is configured.
func (f File) Put(s *Set, name string, c Context) {
	if len(s.Contexts) == 0 && c.Addr.Covers(envAddrs(f.getenv)) && !f.configNamesCluster() {
		s.Current = name
		s.Automatic = true
	}
	s.Contexts[name] = c
}

// ConfigPath returns the path of config.yaml, or "" if the user has no home directory.
func (f File) ConfigPath() string { return userdir.Config(f.getenv, "config.yaml") }

// configNamesCluster reports whether config.yaml may have a setting that a current context would override.
func (f File) configNamesCluster() bool {
	var keys map[string]yaml.Node
	d := yamlfile.Decoder{SkipNull: true}
	if err := d.Read(f.ConfigPath(), &keys); err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	delete(keys, "login")
	delete(keys, "output")
	delete(keys, "timeout")
	return len(keys) > 0
}
