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
func (a *app) loadContext(file options) options {
	s := &a.set
	projectErr := s.findProject(a.getenv)
	var contextErr error
	request := contexts.Request{Addr: a.flags.Addr, Flag: a.flags.context, Project: s.project.Context}
	s.context, contextErr = contexts.For(a.getenv).Choose(request)
	a.getenv = s.context.Env(a.getenv)
	s.announce = sync.OnceValue(func() error {
		a.tellUnused()
		run.PassContext(contexts.For(a.getenv).ForChildren(s.context, s.project.Context), a.getenv("DSV_FINGERPRINT"))
		return cmp.Or(projectErr, contextErr)
	})

	if c := s.context; c.Name != "" { // The other keys of config.yaml belong to another cluster.
		file = options{
			Addr: c.Addr, CA: c.CA, TokenFile: c.TokenFile, Namespace: c.Namespace,
			Output: file.Output, Timeout: file.Timeout, Login: loginOptions{Provider: file.Login.Provider},
		}
	}
	return file
}

// newMemory returns what the contexts know and learn of the cluster that the settings name.
func newMemory(a *app) *protection.Memory {
	s := &a.set
	return &protection.Memory{
		File: contexts.For(a.getenv), Addr: slices.Concat(s.Addr, s.context.Addr), Note: a.note,
		Asks: s.context.Name != "", Fingerprint: s.fingerprint, PinnedBy: s.pinnedBy,
	}
}

// namespaces returns the layers of the project file, or of a list with commas.
func (s *settings) namespaces() []string {
	if s.layers != nil {
		return s.layers
	}
	return lists.Map(strings.Split(s.Namespace, ","), strings.TrimSpace)
}

// tellUnused names the settings that look as if they counted, and do not.
func (a *app) tellUnused() {
	for _, path := range a.set.ignored {
		a.note("note: %s has no effect until you accept it: %s", path, project.HowToAccept(path))
	}
	if a.set.context.Note != "" {
		a.note("note: %s", a.set.context.Note)
	}
	if len(a.set.project.Namespaces) > 0 && a.flags.Namespace == "" && a.getenv("DSV_NAMESPACE") != "" {
		a.note("note: DSV_NAMESPACE overrides the namespaces of %s: unset it to use those", a.set.project.Path)
	}
}

// explainOverriddenToken adds to the refusal of an unusable token that a variable has put it in the place of the
// context's own. It returns any other error as it is.
func (a *app) explainOverriddenToken(err error) error {
	e, ok := errors.AsType[*dsv.Error](err)
	if !ok || e.Field != "token" {
		return err
	}
	variable := "DSV_TOKEN"
	if a.getenv(variable) == "" {
		variable = "DSV_TOKEN_FILE"
	}
	isFromVariable := a.getenv(variable) != "" && a.flags.TokenFile == "" && a.set.direct == nil
	if !isFromVariable || a.set.context.TokenFile == "" {
		return err
	}
	explained := *e
	explained.Detail += ". This token comes from " + variable + ": unset that to use the context's own"
	return &explained
}

// contextAdminPath returns the context's admin token file. Whoever names a credential acts with that alone.
func (a *app) contextAdminPath() string {
	named := cmp.Or(a.flags.TokenFile, a.getenv("DSV_TOKEN"), a.getenv("DSV_TOKEN_FILE"), a.getenv("DSV_ADMIN_TOKEN"))
	if named != "" || a.namesJWT() {
		return ""
	}
	return a.set.context.AdminTokenFile
}
