package transfer

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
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
	var mu sync.Mutex
	gained := map[*MovedSecret][]string{}
	lost := map[*MovedSecret][]string{}
	_, err := collectFaults(ctx, m.Note, "checked", m.Secrets[m.numRotationRecords:], func(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
		before, after, err := m.readersAround(ctx, s)
		mu.Lock()
		defer mu.Unlock()
		gained[s] = addedReaders(before, after)
		lost[s] = addedReaders(after, before)
		return nil, err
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
