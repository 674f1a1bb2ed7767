package cmdutil

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/project"
)

// withheldNamespace takes the place of a namespace that a command must not inherit. It is no valid name, whereas ""
// would stand for all namespaces under --recursive.
const withheldNamespace = "the project's namespace"

// projectSettings are what the project files around the working directory mean for a command.
type projectSettings struct {
	Project project.File // the nearest accepted one
	Layers  []string     // its namespaces, if the command's namespace is the last of them

	trust      project.Trust
	workDir    string
	ignored    []string // the nearer project files
	unaccepted string   // the nearest of those that the user has not explicitly forgotten, or ""
	explicit   bool     // a flag or a variable names the namespace
}

// findProject reads the project file of the working directory.
func (p *projectSettings) findProject(getenv func(string) string) (err error) {
	p.trust = project.TrustOf(getenv)
	if p.workDir, err = project.WorkingDir(); err != nil {
		return nil // A directory that was removed is in no project.
	}
	p.Project, p.ignored, err = p.trust.Find(p.workDir)
	p.unaccepted = cmp.Or(slices.DeleteFunc(slices.Clone(p.ignored), p.trust.IsForgotten)...)
	return err
}

// chooseNamespace returns the command's namespace. given is that of a flag or a variable, and usual that of the
// context or of config.yaml.
func (p *projectSettings) chooseNamespace(given, usual string) string {
	p.explicit = given != ""
	names := p.Project.Namespaces
	switch {
	case p.explicit:
		return given
	case p.unaccepted != "" && (len(names) > 0 || usual != ""):
		return withheldNamespace
	case len(names) == 0:
		return usual
	}
	p.Layers = names
	return names[len(names)-1]
}

// CheckNamespace returns an error that explains why, if ns is the withheld namespace.
func (p *projectSettings) CheckNamespace(ns string) error {
	if ns != withheldNamespace {
		return nil
	}
	if len(p.Project.Namespaces) == 0 {
		return p.refuseToInherit("your default namespace")
	}
	return p.refuseToInherit("the namespaces of " + p.Project.Path)
}

func (p *projectSettings) refuseToInherit(what string) error {
	return Usage(fmt.Sprintf("%s is not accepted, and this command would take %s instead. Give -n, or %s",
		p.unaccepted, what, project.HowToAccept(p.unaccepted)))
}

// CheckTemplate refuses to use the namespace of this directory for a template of another project.
func (p *projectSettings) CheckTemplate(name string) error {
	if p.explicit || name == "" || name == "-" {
		return nil
	}
	other := p.trust.OtherProject(p.workDir, name)
	if other == "" {
		return nil
	}
	return Usage(fmt.Sprintf("%s belongs to the project %s, and this directory to %s. Run the command in %s, or give -n",
		name, other, cmp.Or(p.unaccepted, p.Project.Path, "no project"), filepath.Dir(other)))
}

// ProjectTemplate returns the path of the project's .env file, or "" if it has none.
func (p *projectSettings) ProjectTemplate() (string, error) {
	if p.unaccepted != "" && !p.explicit && p.Project.EnvFile != "" {
		return "", p.refuseToInherit("the template of " + p.Project.Path)
	}
	return p.Project.EnvPath()
}

// TemplateOf returns the first of a command's arguments, or else the project's .env file.
func (p *projectSettings) TemplateOf(list []string) (string, error) {
	if len(list) > 0 {
		return list[0], nil
	}
	name, err := p.ProjectTemplate()
	if err == nil && name == "" {
		return "", Usage("too few arguments: name a .env file, or save one for this project with dsvctl setup --env-file FILE")
	}
	return name, err
}

// LayersBelow returns the namespaces that ns overrides in the project. There are none under -n or DSV_NAMESPACE.
func (p *projectSettings) LayersBelow(ns string) []dsv.Namespace {
	below := p.Layers[:max(slices.Index(p.Layers, ns), 0)]
	return lists.FilterMap(below, func(name string) (dsv.Namespace, bool) {
		layer, err := dsv.ParseNamespace(name)
		return layer, err == nil
	})
}

// hintOfLayers says where else the project may have a secret that is not found, or returns "".
func (p *projectSettings) hintOfLayers(e *dsv.Error) string {
	ns, key, isSecret := strings.Cut(e.Path, ":")
	below := p.LayersBelow(ns)
	if !isSecret || e.Code != dsv.CodeNotFound || len(below) == 0 {
		return ""
	}
	names := lists.Map(below, func(layer dsv.Namespace) string { return layer.String() + ":" + key })
	return "this looked only in " + ns + "; if the project takes it from a lower layer, name it " + strings.Join(names, " or ")
}
