package cmdutil

import (
	"cmp"
	"fmt"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/project"
)

// chooseEnvironment selects the environment of -e, of DSV_ENVIRONMENT, or else the project's default. Its error stops
// every command that needs a cluster. Outside of a project with environments, the variable stops only the commands that
// need a namespace, since a program of dsvctl run inherits it wherever it goes.
func (p *projectSettings) chooseEnvironment(flags Options, variable string) error {
	name := cmp.Or(flags.environment, variable)
	p.isChosen = name != ""
	p.selected, p.unknown = p.findEnvironment(name)
	switch {
	case flags.environment != "" && flags.Namespace != "":
		return Usage("-e and -n both say where the secrets are: give one of the two")
	case flags.environment != "":
		return p.unknown
	case p.unknown == nil:
		return nil
	}
	p.unknown = Usage("DSV_ENVIRONMENT: " + p.unknown.Error())
	if len(p.Environments()) > 0 {
		return p.unknown
	}
	return nil
}

// findEnvironment returns an environment of the project of this directory, or the default for "".
func (p *projectSettings) findEnvironment(name string) (project.Environment, error) {
	switch {
	case name == "":
	case p.unaccepted != "":
		return project.Environment{}, fmt.Errorf("the environment %.80q is not known, since %s has not been accepted: %s",
			name, p.unaccepted, project.HowToAccept(p.unaccepted))
	case p.Project.Path == "":
		return project.Environment{}, fmt.Errorf("the environment %.80q is not known, since this directory is not in a project: see dsvctl setup --help", name)
	}
	return p.Project.Environment(name)
}

// chooseNamespace returns the command's namespace, and sets its layers. variable is DSV_NAMESPACE, and usual the
// namespace of the context or of config.yaml. The variable beats DSV_ENVIRONMENT: a program of dsvctl run inherits only
// the latter, so it has set the former itself.
func (p *projectSettings) chooseNamespace(flags Options, variable, usual string) string {
	given := flags.Namespace
	if flags.environment == "" {
		given = cmp.Or(given, variable)
	}
	p.explicit = given != ""
	own := p.selected.Own()
	switch {
	case p.explicit:
		return given
	case p.unknown != nil, p.unaccepted != "" && cmp.Or(own, usual) != "":
		return withheldNamespace
	case own == "":
		return usual
	}
	p.Layers = p.selected.Namespaces
	p.Environment = p.selected.Name
	return own
}

// Environments returns the named environments of the project of this directory.
func (p *projectSettings) Environments() project.Environments {
	if p.unaccepted != "" {
		return nil
	}
	return p.Project.Environments
}

// childEnvironment returns the DSV_ENVIRONMENT that keeps a nested dsvctl from falling back to the default.
func (p *projectSettings) childEnvironment() string {
	if !p.isChosen {
		return ""
	}
	return p.selected.Name
}

// noteOverriddenEnvironment says where a variable and the project's environment disagree, and which of them counts.
func noteOverriddenEnvironment(a *App) {
	s := &a.Settings
	switch {
	case a.Getenv("DSV_NAMESPACE") == "" || a.Flags.Namespace != "" || a.Flags.environment != "" || s.selected.Own() == "":
	case s.isChosen:
		a.Note("note: DSV_NAMESPACE overrides the environment %s of DSV_ENVIRONMENT: unset it, or give -e %[1]s", s.selected.Name)
	default:
		a.Note("note: DSV_NAMESPACE overrides the namespaces of %s: unset it to use those", s.Project.Path)
	}
	own := s.selected.Context
	if own != "" && a.Flags.context == "" && s.Context.Name != "" && s.Context.Name != own && s.unknown == nil {
		a.Note("note: the environment %s names the context %s, but DSV_CONTEXT sends this command to %s", s.selected.Name, own, s.Context.Name)
	}
}

// FlagNamespace returns the namespace of -n, or the last layer of -e, for a command that takes no default.
func (a *App) FlagNamespace() string {
	if a.Flags.environment != "" {
		return a.Settings.selected.Own()
	}
	return a.Flags.Namespace
}

// IsEnvironment reports whether an argument names an environment of the project. Under -n, none does.
func (a *App) IsEnvironment(arg string) bool {
	_, err := a.Settings.findEnvironment(arg)
	return arg != "" && err == nil && a.Flags.Namespace == ""
}

// InEnvironment returns the app and the client for an environment that an argument names. c is the command's own
// client, which serves the environments of its context. Any other gets only the credentials of its own context.
func (a *App) InEnvironment(c *client.Client, name string) (*App, *client.Client, error) {
	e, err := a.Settings.findEnvironment(name)
	if err != nil {
		return nil, nil, err
	}
	other := new(*a)
	addr := a.Settings.addr
	if !a.Settings.usesContextOf(e) {
		own := a.Settings.savedContextOf(e)
		if own == "" {
			return nil, nil, Usage("the environment " + name + " has no context: give it one with dsvctl setup -e " + name + " --context NAME")
		}
		if other, err = a.inContext(own, "", ""); err != nil {
			return nil, nil, fmt.Errorf("the environment %s has another context: %w", name, err)
		}
		addr = other.Settings.Addr
		other.Settings.Context.Name = other.Settings.PinnedBy
		if c, err = other.Client(); err != nil {
			return nil, nil, err
		}
	}
	s := &other.Settings
	s.Output = a.Settings.Output
	s.projectSettings = a.Settings.projectSettings
	s.selected = e
	s.host = e
	s.addr = addr
	s.unknown = nil
	s.isChosen = true
	s.Namespace = s.chooseNamespace(Options{}, "", "")
	return other, c, nil
}
