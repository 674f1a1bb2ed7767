package cmdutil

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/project"
)

// StackOf returns the environment in which ns overrides other layers, or the zero Environment. It prefers the one that
// the command has selected, and looks at the others in the same cluster too.
func (p *projectSettings) StackOf(ns string) project.Environment {
	for _, e := range p.stacksHere() {
		if slices.Index(e.Namespaces, ns) > 0 {
			return e
		}
	}
	return project.Environment{}
}

// LayersBelow returns the namespaces that ns overrides in the project.
func (p *projectSettings) LayersBelow(ns string) []dsv.Namespace {
	layers := p.StackOf(ns).Namespaces
	return namespacesOf(layers[:max(slices.Index(layers, ns), 0)])
}

// stacksHere returns the project's environments in the cluster of the command, the selected one first.
func (p *projectSettings) stacksHere() project.Environments {
	if p.unaccepted != "" {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(p.Project.Stacks()), func(e project.Environment) bool { return e.Name == p.selected.Name })
	all := append(project.Environments{p.selected}, others...)
	return slices.DeleteFunc(all, func(e project.Environment) bool { return !p.SharesCluster(e) })
}

// UsersOf returns the named environments of this cluster that have ns among their layers.
func (p *projectSettings) UsersOf(ns string) []string {
	return lists.FilterMap(p.Environments(), func(e project.Environment) (string, bool) {
		return e.Name, slices.Contains(e.Namespaces, ns) && p.SharesCluster(e)
	})
}

// sharingOf says who else is affected by a change in a lower layer.
func (p *projectSettings) sharingOf(ns string) string {
	if users := p.UsersOf(ns); len(users) > 1 {
		return ns + " is shared by the environments " + strings.Join(users, ", ") + ", so a change there affects them all"
	}
	return ns + " may be shared with other environments, such as production, so a change there affects them too"
}

// hintOfLayers says what the layers of the project mean for an error about a secret, or returns "".
func (p *projectSettings) hintOfLayers(e *dsv.Error) string {
	ns, _, isSecret := strings.Cut(e.Path, ":")
	below := lists.Map(p.LayersBelow(ns), dsv.Namespace.String)
	hasReadAll := p.Environment != "" && e.Op == "get"
	switch {
	case !isSecret || p.Layers == nil:
		return ""
	case e.Code == dsv.CodeNotFound && len(below) > 0 && !hasReadAll:
		return "this looked only in " + ns + ", and the project may take the secret from a lower layer\n" +
			strings.Join(lists.Map(below, p.sharingOf), "\n")
	case slices.Contains(p.Layers[:len(p.Layers)-1], ns) && e.Kind != dsv.KindDenied && e.Code != dsv.CodeNotFound:
		return p.sharingOf(ns)
	}
	return ""
}

// hintOfTemplate says how to store the secrets that a template lacks in a named environment, or returns "".
func (p *projectSettings) hintOfTemplate(e *dsv.Error) string {
	isMissing := func(f dsv.Fault) bool { return f.Code == dsv.CodeNotFound && f.Line > 0 }
	if p.Environment == "" || !slices.ContainsFunc(e.Faults, isMissing) {
		return ""
	}
	secret := "-e " + p.Environment + " KEY"
	return "check the names, or store what is missing: dsvctl secret put " + secret + "\nif a secret was deleted: dsvctl secret undelete " + secret
}

func (a *App) noteOnce(format string, list ...any) {
	if text := fmt.Sprintf(format, list...); !slices.Contains(a.noted, text) {
		a.noted = append(a.noted, text)
		a.Note("%s", text)
	}
}

// RefuseEnvironment refuses the argument NAME, NAME: or NAME:KEY, if NAME would be taken for a key or a namespace
// although an environment has that name. Under -n, or if the project has such a layer, it is no slip.
func (a *App) RefuseEnvironment(arg string) error {
	name, key, isNamespace := strings.Cut(arg, ":")
	isLayer := func(e project.Environment) bool { return slices.Contains(e.Namespaces, name) }
	if !a.IsEnvironment(name) || isNamespace && slices.ContainsFunc(a.Settings.Environments(), isLayer) {
		return nil
	}
	e, _ := a.Settings.Environments().Get(name)
	other := "For a key of that name, write NAMESPACE:" + name
	if isNamespace {
		other = "For a namespace of that name, give -n " + name + " too"
	}
	if key != "" {
		return Usage(fmt.Sprintf("%s is an environment of the project: write -e %[1]s %s, or %s:%[2]s. %[4]s", name, key, e.Own(), other))
	}
	return Usage(fmt.Sprintf("%s is an environment of the project: for its last layer, write %s: with the colon. %s", name, e.Own(), other))
}

// RefuseEnvironmentAsNamespace is like RefuseEnvironment for an argument in which a name without a colon is a key.
func (a *App) RefuseEnvironmentAsNamespace(arg string) error {
	if !strings.Contains(arg, ":") {
		return nil
	}
	return a.RefuseEnvironment(arg)
}

// NoteDroppedLayers says if -n leaves out layers that the project has below its namespaces, and the cluster has not.
func (a *App) NoteDroppedLayers(ctx context.Context) {
	s := &a.Settings
	if !s.explicit || s.unaccepted != "" {
		return
	}
	given := lists.Map(s.Namespaces(), BareNamespace)
	own := given[len(given)-1]
	stack := s.StackOf(own)
	isSibling := path.Dir(own) == path.Dir(s.selected.Own())
	if stack.Own() == "" && a.Flags.Namespace != "" && isSibling && !slices.Contains(s.selected.Namespaces, own) {
		stack = s.selected
	}
	dropped := lists.FilterMap(stack.Namespaces, func(ns string) (string, bool) {
		return ns, ns != stack.Own() && !slices.Contains(given, ns)
	})
	switch {
	case len(dropped) == 0 || a.isRecorded(ctx, own):
	case stack.Name != "" && stack.Own() == own:
		a.Note("note: this leaves out %s, which the environment %s has as a layer below %s: give -e %[2]s for all its layers",
			strings.Join(dropped, ", "), stack.Name, own)
	default:
		a.Note("note: this leaves out %s, which the project has as a layer below %s: to include it, give -n %s",
			strings.Join(dropped, ", "), stack.Own(), strings.Join(append(dropped, given...), ","))
	}
}

// isRecorded reports whether a namespace is a recorded environment. It waits only briefly, since only a note depends on it.
func (a *App) isRecorded(ctx context.Context, name string) bool {
	ns, err := dsv.ParseNamespace(name)
	if err != nil {
		return false
	}
	c, err := a.WithStderr(io.Discard).Client()
	if err != nil {
		return false
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	record, _ := c.Inheritance(ctx, ns, nil)
	return record.Recorded
}
