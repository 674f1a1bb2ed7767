package project

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/ctl/contexts"
)

// Environment is a stack of layers in a cluster. The one without a name stands for the namespaces that a file lists
// outside of its environments.
type Environment struct {
	Name         string   `yaml:"-" json:"name"`
	Context      string   `yaml:"context,omitempty" json:"context,omitempty"`   // "" for that of the project
	Namespaces   []string `yaml:"namespaces,flow" json:"namespaces"`            // the layers; later ones win
	EnvFile      string   `yaml:"env_file,omitempty" json:"env_file,omitempty"` // "" for that of the project
	PersonalFile string   `yaml:"personal_file,omitempty" json:"personal_file,omitempty"`
}

// Own returns the last layer, to which writes go, or "" if there is none.
func (e Environment) Own() string {
	if len(e.Namespaces) == 0 {
		return ""
	}
	return e.Namespaces[len(e.Namespaces)-1]
}

func (e Environment) check() error {
	if e.Context != "" {
		if err := contexts.CheckName(e.Context); err != nil {
			return err
		}
	}
	if len(e.Namespaces) > maxNamespaces {
		return fmt.Errorf("a project can have at most %d namespaces in one list", maxNamespaces)
	}
	for _, name := range e.Namespaces {
		if _, err := dsv.ParseNamespace(name); err != nil {
			return fmt.Errorf("%.80q: %v", name, err)
		}
	}
	if !isInside(e.EnvFile) {
		return errors.New("the .env file must be a path inside the project's directory, like config/.env.dsv")
	}
	if !isInside(e.PersonalFile) || filepath.Base(e.PersonalFile) == "-" { // That name would stand for standard input.
		return errors.New("the personal file must be a path inside the project's directory, like .env.personal")
	}
	return nil
}

// Environments are the named environments of a project. In YAML they are a block of names, whose order counts.
type Environments []Environment

// Names returns the names in their order.
func (all Environments) Names() []string {
	return lists.Map(all, func(e Environment) string { return e.Name })
}

// Get returns the environment of a name.
func (all Environments) Get(name string) (Environment, bool) {
	i := slices.Index(all.Names(), name)
	if i < 0 {
		return Environment{}, false
	}
	return all[i], true
}

// With returns a copy in which e replaces the environment of its name, or comes last.
func (all Environments) With(e Environment) Environments {
	i := slices.Index(all.Names(), e.Name)
	if i < 0 {
		return append(slices.Clone(all), e)
	}
	return slices.Replace(slices.Clone(all), i, i+1, e)
}

func (all Environments) check() error {
	if len(all) > maxEnvironments {
		return fmt.Errorf("a project can have at most %d environments", maxEnvironments)
	}
	for _, e := range all {
		if contexts.CheckName(e.Name) != nil {
			return fmt.Errorf("%.80q is not a valid environment name: use up to 63 letters, digits and . _ -, and begin with a letter or digit", e.Name)
		}
		if len(e.Namespaces) == 0 {
			return fmt.Errorf("the environment %s has no namespaces: give it some, like [shop/%[1]s]", e.Name)
		}
		if err := e.check(); err != nil {
			return fmt.Errorf("in the environment %s: %w", e.Name, err)
		}
	}
	return nil
}

// UnmarshalYAML reads the block in the order of the file.
func (all *Environments) UnmarshalYAML(n *yaml.Node) error {
	var byName map[string]Environment
	d := yamlfile.Decoder{SkipNull: true}
	if err := d.Decode(n, &byName); err != nil {
		return err
	}
	for i := 0; i < len(n.Content); i += 2 {
		name := n.Content[i].Value
		e, found := byName[name]
		if !found {
			return errors.New("must spell out each name, since their order counts")
		}
		e.Name = name
		*all = append(*all, e)
	}
	return nil
}

// MarshalYAML writes the block in its order.
func (all Environments) MarshalYAML() (any, error) {
	block := &yaml.Node{Kind: yaml.MappingNode}
	for _, e := range all {
		var name, content yaml.Node
		if err := errors.Join(name.Encode(e.Name), content.Encode(e)); err != nil {
			return nil, err
		}
		block.Content = append(block.Content, &name, &content)
	}
	return block, nil
}

// Stacks returns all environments, the default first. That is the one without a name, if the file has it.
func (s Settings) Stacks() Environments {
	if len(s.Namespaces) == 0 {
		return s.Environments
	}
	return append(Environments{{Namespaces: s.Namespaces}}, s.Environments...)
}

// StacksWith returns those of the Stacks that have a layer.
func (s Settings) StacksWith(layer string) Environments {
	return slices.DeleteFunc(slices.Clone(s.Stacks()), func(e Environment) bool { return !slices.Contains(e.Namespaces, layer) })
}

// Environment returns the environment of a name, or the default for "". Its error lists the known names.
func (f File) Environment(name string) (Environment, error) {
	stacks := f.Stacks()
	e, found := f.Environments.Get(name)
	switch {
	case name == "" && len(stacks) > 0:
		return stacks[0], nil
	case name == "" || found:
		return e, nil
	case len(f.Environments) == 0:
		return e, fmt.Errorf("there is no environment %.80q, since %s names none: add it with dsvctl setup -e NAME -n NAMESPACE", name, f.Path)
	}
	return e, fmt.Errorf("there is no environment %.80q in %s, only %s", name, f.Path, strings.Join(f.Environments.Names(), ", "))
}

// PersonalFiles returns the names of all personal files, each once.
func (s Settings) PersonalFiles() []string {
	names := append(lists.Map(s.Environments, func(e Environment) string { return e.PersonalFile }), s.PersonalFile)
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}
