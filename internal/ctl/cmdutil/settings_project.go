package cmdutil

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/project"
)

// withheldNamespace takes the place of a namespace that a command must not inherit. It is no valid name, whereas ""
// would stand for all namespaces under --recursive.
const withheldNamespace = "the project's namespace"

// projectSettings are what the project files around the working directory mean for a command.
type projectSettings struct {
	Project project.File // the nearest accepted one
	Layers  []string     // those of the environment in effect; the command's namespace is the last of them

	// Environment is the name of the environment in effect. It is "" if the layers have no name, or if -n or
	// DSV_NAMESPACE has replaced them.
	Environment string

	selected project.Environment // that of -e or DSV_ENVIRONMENT, or else the default
	isChosen bool                // -e or DSV_ENVIRONMENT has named it
	unknown  error               // says that the project does not have the one that was named, or not in this cluster
	clusterSettings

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

// CheckNamespace returns an error that explains why, if ns is the withheld namespace.
func (p *projectSettings) CheckNamespace(ns string) error {
	if ns != withheldNamespace {
		return nil
	}
	if p.unknown != nil {
		return p.unknown
	}
	if len(p.selected.Namespaces) == 0 {
		return p.refuseToInherit("your default namespace")
	}
	return p.refuseToInherit("the namespaces of " + p.Project.Path)
}

func (p *projectSettings) refuseToInherit(what string) error {
	return Usage(fmt.Sprintf("%s has not been accepted, so this command would use %s instead. Give -n, or %s",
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

// inEffect returns the environment whose files the command uses. It is zero if a flag or a variable names the namespace.
func (p *projectSettings) inEffect() project.Environment {
	if p.Layers == nil {
		return project.Environment{}
	}
	return p.selected
}

// ProjectTemplate returns the path of the .env file that the project has for this command, or "" if it has none.
func (p *projectSettings) ProjectTemplate() (string, error) {
	if p.unaccepted != "" && !p.explicit && p.Project.TemplateOf(p.selected) != "" {
		return "", p.refuseToInherit("the template of " + p.Project.Path)
	}
	return p.Project.EnvPath(p.inEffect())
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

// PersonalFile returns the path of the file in which the developer overrides variables, or "" if there is none. The
// path is relative, since every run names it.
func (p *projectSettings) PersonalFile() (string, error) {
	if p.unaccepted != "" { // This directory belongs to another project.
		return "", nil
	}
	path, err := p.Project.PersonalPath(p.inEffect())
	if err != nil || path == "" {
		return "", err
	}
	return filepath.Rel(p.workDir, path)
}

// CheckNotPersonal refuses to store the values of a personal file, since the project's namespaces are shared.
func (p *projectSettings) CheckNotPersonal(name string) error {
	isNamed := func(personal string) bool {
		return outfile.Same(name, filepath.Join(filepath.Dir(p.Project.Path), personal))
	}
	if !slices.ContainsFunc(p.Project.PersonalFiles(), isNamed) {
		return nil
	}
	return Usage(name + " is your personal file, and everybody in the project would get a value that is stored from it. " +
		"Write plain values into the file, or store one in a namespace of your own with dsvctl secret put NS:KEY, and write secret(NS:KEY)")
}
