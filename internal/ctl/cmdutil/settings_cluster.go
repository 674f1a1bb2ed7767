package cmdutil

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/project"
)

// clusterSettings relate the cluster of a command to the environments of its project.
type clusterSettings struct {
	saved contexts.Set        // the user's contexts
	addr  contexts.Addrs      // of the command's cluster
	host  project.Environment // the one whose context the command uses, under whatever name
}

// chooseContext picks the context of the command, and keeps the selected environment out of the cluster of another.
// Only -e makes that an error, since a command that takes no namespace from the project may go to any cluster.
func chooseContext(a *App) error {
	s := &a.Settings
	file := contexts.For(a.Getenv)
	s.saved, _ = file.Load() // Choose reports a faulty file if it matters.
	request := contexts.Request{Addr: a.Flags.Addr, Flag: a.Flags.context, Project: s.ProjectContext()}
	if a.Flags.environment != "" {
		request.Environment = s.selected.Context
		name := a.Getenv("DSV_CONTEXT")
		if s.ContextOf(s.hostOf(name, s.saved.Contexts[name].Addr, a.Getenv)) != s.ProjectContext() {
			request.Environment = s.savedContextOf(s.selected)
		}
	}
	var err error
	if s.Context, err = file.Choose(request); err != nil {
		return err
	}
	s.addr = s.Context.Addr
	if s.Context.Name == "" {
		s.addr = file.GivenAddrs(request)
	}
	s.host = s.hostOf(s.Context.Name, s.addr, a.Getenv)
	if s.unknown != nil || s.SharesCluster(s.selected) {
		return nil
	}
	s.unknown = s.refuseCluster(s.selected, s.host)
	if a.Flags.environment != "" {
		return s.unknown
	}
	return nil
}

// hostOf returns the environment to which a context or, without a name, a list of addresses belongs. One that the
// project does not know is the user's own name for the context of the selected environment.
func (p *projectSettings) hostOf(name string, addr contexts.Addrs, getenv func(string) string) project.Environment {
	if p.unaccepted != "" || p.unknown != nil {
		return p.selected
	}
	all := append(project.Environments{p.selected}, p.Project.Stacks()...)
	hasName := func(e project.Environment) bool { return name != "" && p.savedContextOf(e) == name }
	if i := slices.IndexFunc(all, hasName); i >= 0 {
		return all[i]
	}
	hasAddr := func(e project.Environment) bool { return p.saved.Contexts[p.savedContextOf(e)].Addr.Overlaps(addr) }
	// Without the selected environment's context, a shared address may only show that the two have one cluster.
	isTelling := p.hasContextOf(p.selected) || p.ProjectContext() == "" && name != ""
	if i := slices.IndexFunc(all, hasAddr); i >= 0 && isTelling {
		return all[i]
	}
	outer, isNested := p.Environments().Get(getenv("DSV_ENVIRONMENT")) // dsvctl run passes the two variables as a pair.
	if isNested && name != "" && name == getenv("DSV_CONTEXT") && p.ContextOf(outer) != "" && !p.hasContextOf(outer) {
		return outer
	}
	return p.selected
}

func (p *projectSettings) hasContextOf(e project.Environment) bool {
	_, found := p.saved.Contexts[p.ContextOf(e)]
	return found
}

// ProjectContext returns the context that the project file names for this command, or "".
func (p *projectSettings) ProjectContext() string { return p.ContextOf(p.selected) }

// ContextOf returns the context that the project file names for an environment, or "".
func (p *projectSettings) ContextOf(e project.Environment) string {
	return cmp.Or(e.Context, p.Project.Context)
}

// savedContextOf is like ContextOf, but an environment that has none gets the current context. It gets "" if that is
// the context of another environment.
func (p *projectSettings) savedContextOf(e project.Environment) string {
	isTaken := slices.ContainsFunc(p.Environments(), func(other project.Environment) bool { return other.Context == p.saved.Current })
	if isTaken {
		return p.ContextOf(e)
	}
	return cmp.Or(p.ContextOf(e), p.saved.Current)
}

// usesContextOf reports whether the command has the context, and so the credentials, of an environment.
func (p *projectSettings) usesContextOf(e project.Environment) bool {
	return p.ContextOf(e) == p.ContextOf(p.host)
}

// SharesCluster reports whether an environment of the project lies in the cluster of this command. Two contexts are of
// one cluster if they have an address in common.
func (p *projectSettings) SharesCluster(e project.Environment) bool {
	return p.usesContextOf(e) || p.saved.Contexts[p.savedContextOf(e)].Addr.Overlaps(p.addr)
}

// CheckCluster refuses a namespace that the project has only in another cluster than the command's, unless a flag has
// chosen the cluster. A variable does not count, since it outlasts the command that it was set for. The command's
// client calls this for each request.
func (a *App) CheckCluster(ns dsv.Namespace) error { return a.checkCluster(ns.String()) }

func (a *App) checkCluster(ns string) error {
	s := &a.Settings
	if a.Flags.context != "" || len(a.Flags.Addr) > 0 || len(s.Environments()) == 0 {
		return nil
	}
	owners := s.ownersOf(ns)
	if len(owners) == 0 || slices.ContainsFunc(owners, s.mayBeHere) {
		return nil
	}
	e := owners[0]
	advice := "Give --context with the cluster that you mean"
	if e.Name != "" {
		advice = "Give -e " + e.Name + " to go there, or --context with the cluster that you mean"
	}
	return Usage(fmt.Sprintf("%s belongs to %s, which is not in %s. %s", ns, describeEnvironment(e), a.ClusterName(), advice))
}

// ownersOf returns the environments that have ns as a layer, or else the nearest namespace above it.
func (p *projectSettings) ownersOf(ns string) project.Environments {
	for ; strings.Contains(ns, "/"); ns = ns[:strings.LastIndexByte(ns, '/')] {
		if owners := p.Project.StacksWith(ns); len(owners) > 0 {
			return owners
		}
	}
	return p.Project.StacksWith(ns)
}

// mayBeHere reports whether an environment can lie in the command's cluster. Where only an address names that cluster
// and the user lacks the environment's context, as in CI, nothing shows that it does not.
func (s *Settings) mayBeHere(e project.Environment) bool {
	if own, isSaved := s.saved.Contexts[e.Context]; isSaved {
		return own.Addr.Overlaps(slices.Concat(s.Addr, s.addr))
	}
	return s.SharesCluster(e) || s.Context.Name == "" && !s.hasContextOf(e)
}

func describeEnvironment(e project.Environment) string {
	if e.Name == "" {
		return "the project's default environment"
	}
	return "the environment " + e.Name
}

// refuseCluster returns the error for a command that would look for the secrets of e in the cluster of host.
func (p *projectSettings) refuseCluster(e, host project.Environment) error {
	advice := "Give it a context of its own with dsvctl setup --context"
	if own := p.savedContextOf(e); own != "" {
		advice = "For that, give --context " + own + ", or your own name for that context"
	}
	if host.Name != "" {
		advice += "; for " + host.Name + ", give -e " + host.Name
	}
	return Usage(fmt.Sprintf("this command goes to the cluster of %s, and not to that of %s. %s",
		describeEnvironment(host), describeEnvironment(e), advice))
}

// checkTokenVariable refuses a token in a variable if only the choice of an environment leads away from the project's
// usual cluster, and the user has a credential for the other. The token is then probably that of the usual one.
func checkTokenVariable(a *App) error {
	s := &a.Settings
	variable := "DSV_TOKEN"
	if a.Getenv(variable) == "" {
		variable = "DSV_TOKEN_FILE"
	}
	name := s.Context.Name
	isMeant := a.Flags.context != "" || a.Getenv("DSV_CONTEXT") == name || a.Getenv("DSV_ADDR") != "" || len(a.Flags.Addr) > 0
	usual, _ := s.Project.Environment("")
	usesVariable := a.Getenv(variable) != "" && a.Flags.TokenFile == ""
	if !usesVariable || isMeant || s.SharesCluster(usual) {
		return nil
	}
	if _, hasLogin := a.SavedLogins().Load(); !hasLogin && s.Context.TokenFile == "" {
		return nil
	}
	return Usage(fmt.Sprintf("the environment %s is in a cluster of its own, but %s may hold a token for a different cluster. "+
		"Unset it to use the credentials of the context %s, or give --context %[3]s to use that token anyway", s.selected.Name, variable, name))
}
