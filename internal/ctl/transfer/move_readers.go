package transfer

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// warnOfReaders names each token and binding that may read a new name and not the old one, or the other way round. Rules are about names, so
// even a new key in the same namespace can take a secret out of an exception.
func (m *Move) warnOfReaders(ctx context.Context) error {
	if !m.mayObserve(ctx) {
		m.ReadersUnknown = true
		m.Note("note: access rules and their exceptions stay with the old name. " +
			"To see who gains or loses access, you need an ordinary token with the observe right")
		return nil
	}
	groups := m.withEqualReaders(ctx, m.Secrets[m.numRotationRecords:])
	var mu sync.Mutex
	gained := map[*MovedSecret][]string{}
	lost := map[*MovedSecret][]string{}
	err := forEach(ctx, m.Note, "checked", len(groups), func(ctx context.Context, i int) error {
		before, after, err := m.readersAround(ctx, groups[i][0])
		added, removed := addedReaders(before, after), addedReaders(after, before)
		mu.Lock()
		defer mu.Unlock()
		for _, s := range groups[i] {
			gained[s] = added
			lost[s] = removed
		}
		return err
	})
	if err != nil {
		return err
	}
	for reader, names := range m.byReader(gained) {
		m.warn("%s gains access to %s, with all versions. If you do not intend this, first change the rule that dsvctl access who shows", reader, names)
	}
	for reader, names := range m.byReader(lost) {
		m.LosesReaders = true
		m.Costs = append(m.Costs, fmt.Sprintf("%s loses access to %s. If it needs that, first grant it the new name", reader, names))
	}
	return nil
}

// withEqualReaders groups the secrets that no rule can tell apart, under their old names or their new ones.
func (m *Move) withEqualReaders(ctx context.Context, secrets []*MovedSecret) [][]*MovedSecret {
	stems := []string{""}
	if len(secrets) > fanout.Requests {
		stems = m.keyStems(ctx)
	}
	groups := map[[2]dsv.Path][]*MovedSecret{}
	for _, s := range secrets {
		names := [2]dsv.Path{s.From, s.Path}
		for i, p := range names {
			if !slices.ContainsFunc(stems, func(stem string) bool { return strings.HasPrefix(p.Key.String(), stem) }) {
				names[i].Key = dsv.Key{}
			}
		}
		groups[names] = append(groups[names], s)
	}
	return slices.Collect(maps.Values(groups))
}

// keyStems returns how the keys begin that any rule names. If it cannot list the rules, every key may be named.
func (m *Move) keyStems(ctx context.Context) []string {
	policy, err := m.Observer.Policy(ctx)
	if err != nil {
		return []string{""}
	}
	tokens, err := m.Observer.FindTokens(ctx)
	if err != nil {
		return []string{""}
	}
	var patterns []string
	for _, role := range policy.Roles {
		patterns = append(patterns, lists.Map(role.Rules, func(r dsv.Rule) string { return r.Prefix })...)
	}
	for _, token := range tokens {
		patterns = append(patterns, token.Prefixes...)
	}
	return keyStemsOf(patterns)
}

// keyStemsOf returns each key in the patterns and their exceptions, up to its wildcard or variable.
func keyStemsOf(patterns []string) []string {
	stems := map[string]bool{}
	for word := range strings.FieldsSeq(strings.Join(patterns, " ")) {
		if _, key, hasKey := strings.Cut(word, ":"); hasKey {
			stems[key[:strings.IndexAny(key+"*", "*{")]] = true
		}
	}
	return slices.Sorted(maps.Keys(stems))
}

// byReader yields each of the readers in order, with some of the new names of its secrets.
func (m *Move) byReader(readers map[*MovedSecret][]string) iter.Seq2[string, string] {
	secrets := map[string][]*migrate.Secret{}
	for _, s := range m.Secrets {
		for _, reader := range readers[s] {
			secrets[reader] = append(secrets[reader], &s.Secret)
		}
	}
	return func(yield func(string, string) bool) {
		for _, reader := range slices.Sorted(maps.Keys(secrets)) {
			if !yield(reader, sampleNames(secrets[reader], func(*migrate.Secret) bool { return true })) {
				return
			}
		}
	}
}

func (m *Move) mayObserve(ctx context.Context) bool {
	if m.Observer == nil {
		return false
	}
	me, err := m.Observer.WhoAmI(ctx)
	return err == nil && auth.CallerWith(me.Rules).AllowObserve() == nil
}

// readersAround returns who may read the old and the new name of a secret.
func (m *Move) readersAround(ctx context.Context, s *MovedSecret) (before, after map[reader]bool, _ error) {
	old, err := m.Observer.Who(ctx, s.From)
	if err != nil {
		return nil, nil, err
	}
	next, err := m.Observer.Who(ctx, s.Path)
	return readersOf(old), readersOf(next), err
}

// reader is a token, or those logins of a binding that meet a condition.
type reader struct{ name, condition string }

// readersOf returns who may read according to the rights.
// It includes prefix admins, since they can grant themselves the right.
func readersOf(all []dsv.Rights) map[reader]bool {
	readers := map[reader]bool{}
	for _, rights := range all {
		name := rights.Kind + " " + rights.Name
		if rights.Kind == dsv.RightsOfToken { // Tokens can share a name.
			name += " (" + rights.ID + ")"
		}
		for _, rule := range rights.Rules {
			reads := slices.Contains(rule.Verbs, auth.Read.String()) || slices.Contains(rule.Verbs, auth.Manage.String())
			if reads && rule.Effect == dsv.RuleAllows {
				readers[reader{name, rule.Detail}] = true
			}
		}
	}
	return readers
}

func addedReaders(before, after map[reader]bool) []string {
	names := map[string]bool{}
	for r := range after {
		if !before[r] && !before[reader{name: r.name}] {
			names[r.name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}
