package transfer

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/cli/migrate"
)

// warnOfReaders names each token and binding that may read a new name and not the old one. Rules are about names, so
// even a new key in the same namespace can take a secret out of an exception.
func (m *Move) warnOfReaders(ctx context.Context) error {
	if !m.mayObserve(ctx) {
		m.ReadersUnknown = true
		m.Note("note: rules and their exceptions stay with the old name. Telling who gains access needs an ordinary token with the observe right")
		return nil
	}
	var mu sync.Mutex
	gained := map[*MovedSecret][]string{}
	_, err := collectFaults(ctx, m.Note, "checked", m.Secrets[m.numRotationRecords:], func(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
		readers, err := m.newReaders(ctx, s)
		mu.Lock()
		defer mu.Unlock()
		gained[s] = readers
		return nil, err
	})
	if err != nil {
		return err
	}
	secrets := map[string][]*migrate.Secret{}
	for _, s := range m.Secrets {
		for _, reader := range gained[s] {
			secrets[reader] = append(secrets[reader], &s.Secret)
		}
	}
	for _, reader := range slices.Sorted(maps.Keys(secrets)) {
		m.warn("%s gains access to %s, with all versions. If that is not meant, first change the rule that dsvctl access who shows",
			reader, sampleNames(secrets[reader], func(*migrate.Secret) bool { return true }))
	}
	return nil
}

func (m *Move) mayObserve(ctx context.Context) bool {
	if m.Observer == nil {
		return false
	}
	me, err := m.Observer.WhoAmI(ctx)
	return err == nil && auth.CallerWith(me.Rules).AllowObserve() == nil
}

func (m *Move) newReaders(ctx context.Context, s *MovedSecret) (names []string, _ error) {
	before, err := m.Observer.Who(ctx, s.From)
	if err != nil {
		return nil, err
	}
	after, err := m.Observer.Who(ctx, s.Path)
	if err != nil {
		return nil, err
	}
	return addedReaders(readersOf(before), readersOf(after)), nil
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
