package main

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/project"
	"github.com/dsvault/dsv/internal/cli/protection"
	"github.com/dsvault/dsv/internal/cli/run"
	"github.com/dsvault/dsv/internal/contexts"
)

// loadContext finds the project file and the context, and returns the options of config.yaml as the context changes them.
// Faults and notes wait for the first client, so that commands without one work, and can mend them.
func loadContext(a *app, file options) options {
	s := &a.Settings
	projectErr := s.findProject(a.Getenv)
	var contextErr error
	request := contexts.Request{Addr: a.Flags.Addr, Flag: a.Flags.context, Project: s.Project.Context}
	s.Context, contextErr = contexts.For(a.Getenv).Choose(request)
	a.Getenv = s.Context.Env(a.Getenv)
	s.Announce = sync.OnceValue(func() error {
		tellUnused(a)
		run.PassContext(contexts.For(a.Getenv).ForChildren(s.Context, s.Project.Context), a.Getenv("DSV_FINGERPRINT"))
		return cmp.Or(projectErr, contextErr)
	})

	if c := s.Context; c.Name != "" { // The other keys of config.yaml belong to another cluster.
		file = options{
			Addr: c.Addr, CA: c.CA, TokenFile: c.TokenFile, Namespace: c.Namespace,
			Output: file.Output, Timeout: file.Timeout, Login: loginOptions{Provider: file.Login.Provider},
		}
	}
	return file
}

// newMemory returns what the contexts know and learn of the cluster that the settings name.
func newMemory(a *app) *protection.Memory {
	s := &a.Settings
	return &protection.Memory{
		File: contexts.For(a.Getenv), Addr: slices.Concat(s.Addr, s.Context.Addr), Note: a.Note,
		Asks: s.Context.Name != "", Fingerprint: s.Fingerprint, PinnedBy: s.PinnedBy,
	}
}

// Namespaces returns the layers of the project file, or of a list with commas.
func (s *settings) Namespaces() []string {
	if s.Layers != nil {
		return s.Layers
	}
	return lists.Map(strings.Split(s.Namespace, ","), strings.TrimSpace)
}

// tellUnused names the settings that look as if they counted, and do not.
func tellUnused(a *app) {
	for _, path := range a.Settings.ignored {
		a.Note("note: %s has no effect until you accept it: %s", path, project.HowToAccept(path))
	}
	if a.Settings.Context.Note != "" {
		a.Note("note: %s", a.Settings.Context.Note)
	}
	if len(a.Settings.Project.Namespaces) > 0 && a.Flags.Namespace == "" && a.Getenv("DSV_NAMESPACE") != "" {
		a.Note("note: DSV_NAMESPACE overrides the namespaces of %s: unset it to use those", a.Settings.Project.Path)
	}
}

// explainOverriddenToken adds to the refusal of an unusable token that a variable has put it in the place of the
// context's own. It returns any other error as it is.
func explainOverriddenToken(a *app, err error) error {
	e, ok := errors.AsType[*dsv.Error](err)
	if !ok || e.Field != "token" {
		return err
	}
	variable := "DSV_TOKEN"
	if a.Getenv(variable) == "" {
		variable = "DSV_TOKEN_FILE"
	}
	isFromVariable := a.Getenv(variable) != "" && a.Flags.TokenFile == "" && a.Settings.Direct == nil
	if !isFromVariable || a.Settings.Context.TokenFile == "" {
		return err
	}
	explained := *e
	explained.Detail += ". This token comes from " + variable + ": unset that to use the context's own"
	return &explained
}

// contextAdminPath returns the context's admin token file. Whoever names a credential acts with that alone.
func contextAdminPath(a *app) string {
	named := cmp.Or(a.Flags.TokenFile, a.Getenv("DSV_TOKEN"), a.Getenv("DSV_TOKEN_FILE"), a.Getenv("DSV_ADMIN_TOKEN"))
	if named != "" || a.NamesJWT() {
		return ""
	}
	return a.Settings.Context.AdminTokenFile
}
