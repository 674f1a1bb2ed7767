package cmdutil

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/project"
	"github.com/dsvault/dsv/internal/ctl/run"
)

// loadContext finds the project file and the context, and returns the options of config.yaml as the context changes them.
// Errors and notes are deferred until the first client is made, so that commands without a client can still fix them.
func loadContext(a *App, file Options) Options {
	s := &a.Settings
	projectErr := s.findProject(a.Getenv)
	environmentErr := s.chooseEnvironment(a.Flags, a.Getenv("DSV_ENVIRONMENT"))
	contextErr := chooseContext(a)
	a.Getenv = s.Context.Env(a.Getenv)
	s.CheckContext = sync.OnceValue(func() error {
		noteIgnoredSettings(a)
		tokenErr := checkTokenVariable(a) // It must see DSV_CONTEXT as it was given.
		run.PassContext(contexts.For(a.Getenv).ChildContext(s.Context, s.ProjectContext()), a.Getenv("DSV_FINGERPRINT"))
		run.PassEnvironment(s.childEnvironment())
		return cmp.Or(projectErr, environmentErr, contextErr, tokenErr)
	})

	if c := s.Context; c.Name != "" { // The other keys of config.yaml belong to another cluster.
		file = Options{
			Addr: c.Addr, CA: c.CA, TokenFile: c.TokenFile, Namespace: c.Namespace,
			Output: file.Output, Timeout: file.Timeout, Login: loginOptions{Audience: c.Audience, Provider: file.Login.Provider},
		}
	}
	return file
}

// ProtectionMemory returns the store in which the contexts remember this cluster's fingerprint and protected prefixes.
func ProtectionMemory(a *App) *preflight.ProtectionCache {
	s := &a.Settings
	return &preflight.ProtectionCache{
		File: contexts.For(a.Getenv), Addr: slices.Concat(s.Addr, s.Context.Addr), Note: a.Note,
		QueriesGateway: s.Context.Name != "", Fingerprint: s.Fingerprint, PinnedBy: s.PinnedBy,
	}
}

// Namespaces returns the layers of the project file, or of a list with commas.
func (s *Settings) Namespaces() []string {
	if s.Layers != nil {
		return s.Layers
	}
	return lists.Map(strings.Split(s.Namespace, ","), strings.TrimSpace)
}

// noteIgnoredSettings names the settings that the user may expect to apply, but that have no effect.
func noteIgnoredSettings(a *App) {
	for _, path := range a.Settings.ignored {
		a.Note("note: %s has no effect until you accept it: %s", path, project.HowToAccept(path))
	}
	if a.Settings.Context.Note != "" {
		a.Note("note: %s", a.Settings.Context.Note)
	}
	noteOverriddenEnvironment(a)
}

// explainOverriddenToken adds a hint to the error for an unusable token, if a variable has overridden the context's own
// token. It returns any other error unchanged.
func explainOverriddenToken(a *App, err error) error {
	e, ok := errors.AsType[*dsv.Error](err)
	if !ok || e.Field != "token" {
		return err
	}
	variable := "DSV_TOKEN"
	if a.Getenv(variable) == "" {
		variable = "DSV_TOKEN_FILE"
	}
	isFromVariable := a.Getenv(variable) != "" && a.Flags.TokenFile == "" && a.Settings.BeforeGateway == nil
	if !isFromVariable || a.Settings.Context.TokenFile == "" {
		return err
	}
	explained := *e
	explained.Detail += ". This token comes from " + variable + ": unset that to use the context's own"
	return &explained
}

// ContextClient returns a client of the cluster of another context. The credentials in flags and variables belong to
// the cluster in use, so this client gets only tokenFile, the context's own token, or its saved login.
func (a *App) ContextClient(name, tokenFile string) (*client.Client, error) {
	other, err := a.inContext(name, tokenFile, "give --source-token-file, or ")
	if err != nil {
		return nil, err
	}
	return other.Client()
}

// inContext returns a copy of the app with the settings for ContextClient.
// otherAdvice begins the advice for a context that has no credential.
func (a *App) inContext(name, tokenFile, otherAdvice string) (*App, error) {
	all, err := contexts.For(a.Getenv).Load()
	if err != nil {
		return nil, err
	}
	named, err := all.Get(name)
	if err != nil {
		return nil, err
	}
	other := *a
	other.Settings = Settings{Options: Options{Addr: named.Addr, CA: named.CA, TokenFile: cmp.Or(tokenFile, named.TokenFile), Timeout: a.Settings.Timeout}}
	other.Settings.Fingerprint = named.Fingerprint
	other.Settings.PinnedBy = name
	if !other.Settings.HasToken() {
		saved := other.SavedLogins()
		login, found := saved.Load()
		if !found {
			return nil, Usage("the context " + name + " has no token: " + otherAdvice + "run dsvctl login --context " + name)
		}
		other.Settings.AutoLogin = saved.AutoLogin(login)
	}
	return &other, nil
}
