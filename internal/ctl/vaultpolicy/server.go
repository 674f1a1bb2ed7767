package vaultpolicy

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate/vault"
)

// builtInPolicies are Vault's own, and say nothing about secrets.
var builtInPolicies = []string{"root", "response-wrapping", "control-group"}

// ReadServer reads the KV mounts, policies, login roles and identities of the client's namespace. It fails if one of
// them is refused, since what is missing might restrict the rest.
func ReadServer(ctx context.Context, server *vault.Client) (*Source, error) {
	s := &Source{Namespace: server.Namespace(), Policies: map[string]Policy{}, unreadable: map[string]error{}}
	for _, read := range []func(context.Context, *vault.Client) error{s.readPolicies, s.readMounts, s.readMethods, s.readIdentities} {
		if err := read(ctx, server); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Source) readPolicies(ctx context.Context, server *vault.Client) error {
	stored, err := readAll[struct{ Policy, Expiration string }](ctx, server, "sys/policies/acl")
	for name, p := range stored {
		if slices.Contains(builtInPolicies, name) {
			continue
		}
		policy, err := Parse([]byte(p.Policy))
		if err != nil {
			s.unreadable[name] = err
			continue
		}
		if p.Expiration != "" {
			for i := range policy.blocks {
				policy.blocks[i].expires = true
			}
		}
		s.Policies[name] = policy
	}
	return err
}

func (s *Source) readMounts(ctx context.Context, server *vault.Client) error {
	var engines map[string]struct {
		Type    string
		Options struct{ Version string }
	}
	_, err := server.Get(ctx, "sys/mounts", &engines)
	for _, path := range slices.Sorted(maps.Keys(engines)) {
		switch engine := engines[path]; {
		case engine.Type != "kv" && engine.Type != "generic":
		case engine.Options.Version == "2":
			s.Mounts = append(s.Mounts, Mount{Path: path, Version: 2})
		default:
			s.Mounts = append(s.Mounts, Mount{Path: path, Version: 1})
		}
	}
	return err
}

func (s *Source) readMethods(ctx context.Context, server *vault.Client) error {
	var methods map[string]method
	if _, err := server.Get(ctx, "sys/auth", &methods); err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(methods)) {
		m := methods[path]
		m.path = strings.TrimSuffix(path, "/")
		if m.takesJWTs() {
			if err := m.read(ctx, server); err != nil {
				return err
			}
		}
		if m.isAppRole() {
			if err := m.readAppRoles(ctx, server); err != nil {
				return err
			}
		}
		s.methods = append(s.methods, m)
	}
	return nil
}

func (m *method) read(ctx context.Context, server *vault.Client) (err error) {
	route := "auth/" + m.path
	if _, err := server.Get(ctx, route+"/config", &m.config); err != nil {
		return err
	}
	if _, err := server.Get(ctx, "sys/mounts/"+route+"/tune", &m.tuning); err != nil {
		return err
	}
	m.roles, err = readAll[loginRole](ctx, server, route+"/role")
	return err
}

// readAppRoles only records a denied read, since an AppRole restricts nothing in the access file.
func (m *method) readAppRoles(ctx context.Context, server *vault.Client) error {
	roles, err := readAll[appRole](ctx, server, "auth/"+m.path+"/role")
	if dsv.KindOf(err) == dsv.KindDenied {
		m.refusal = err
		return nil
	}
	m.appRoles = roles
	return err
}

func (s *Source) readIdentities(ctx context.Context, server *vault.Client) (err error) {
	for _, kind := range []string{"group", "entity"} {
		all, err := readAll[identity](ctx, server, "identity/"+kind+"/id")
		if err != nil {
			return err
		}
		for _, i := range all {
			if len(i.Policies) > 0 || i.Disabled {
				i.Name = kind + " " + i.Name
				s.identities = append(s.identities, i)
			}
		}
	}
	s.mfa, err = server.List(ctx, "identity/mfa/login-enforcement")
	if dsv.KindOf(err) == dsv.KindNotFound { // Old servers lack the route.
		return nil
	}
	return err
}

// readAll lists a route, and reads each item that still exists.
func readAll[T any](ctx context.Context, server *vault.Client, route string) (map[string]T, error) {
	names, err := server.List(ctx, route)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	items := map[string]T{}
	err = fanout.Each(ctx, fanout.Requests, len(names), func(ctx context.Context, i int) error {
		var item T
		found, err := server.Get(ctx, route+"/"+names[i], &item)
		if found {
			mu.Lock()
			defer mu.Unlock()
			items[names[i]] = item
		}
		return err
	})
	return items, err
}
