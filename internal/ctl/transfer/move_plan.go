package transfer

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// Move renames secrets in one cluster: it imports each under its new name, compares, and purges the old one.
// It keeps no state of its own, and never removes anything at the target. Call Plan, and then Run.
type Move struct {
	Client      *client.Client
	Rights      *auth.Caller   // of the client
	Observer    *client.Client // queries who gains access; it is not end-to-end, and may be nil
	From, To    dsv.Path       // both without a key for a whole namespace
	Below       bool           // also the namespaces below
	DropDeleted bool           // deleted versions may lose their values
	Note        output.NoteFunc

	// Plan sets these.
	Secrets        []*MovedSecret
	Records        Records  // the layers of the environments that move, or whose layers do
	Warnings       []string // what will be different under the new names
	Costs          []string // what is lost in access and history; unlike Warnings, it stops no script
	LosesReaders   bool     // somebody may read an old name, and not the new one
	ReadersUnknown bool     // the Observer could not query who gains access

	vacated            []dsv.Namespace // the old names of environments
	numRotationRecords int             // how many of the first Secrets are rotation records that move with their secrets
}

// MovedSecret is one secret of a Move.
type MovedSecret struct {
	migrate.Secret
	From dsv.Path

	isFree     bool          // a complete list of the target lacks the new name
	after      string        // a key that comes before its own in both namespaces, or ""
	comparedAt *dsv.Position // of the target, if its group has found the copy to be the same
}

func (m *Move) source() migrate.Cluster {
	return migrate.Cluster{Client: m.Client, Namespace: m.From.NS.String(), Below: m.Below}
}

func (m *Move) movesNamespace() bool { return m.From.Key.IsZero() }

// Plan finds the secrets, and refuses the whole move if one of them cannot move. It reads no value, and writes nothing.
func (m *Move) Plan(ctx context.Context) error {
	if err := m.findSecrets(ctx); err != nil {
		return err
	}
	if m.movesNamespace() {
		if err := m.findEnvironments(ctx); err != nil {
			return err
		}
	}
	if len(m.Secrets) == 0 && len(m.vacated) == 0 {
		return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no secret in "+m.From.NS.String()+": check the name, or whether all have moved already")
	}
	if err := m.check(ctx, m.Secrets); err != nil {
		return err
	}
	records, err := m.findRotationRecords(ctx)
	if err == nil && len(records) > 0 {
		err = m.check(ctx, records)
	}
	if err != nil {
		return err
	}
	m.numRotationRecords = len(records)
	m.Secrets = append(records, m.Secrets...)
	locked := lists.FilterMap(m.Secrets, func(s *MovedSecret) (dsv.Path, bool) {
		return s.From, s.History.Origin.Metadata.Effective.NoDestroy
	})
	if err := locksOf(m.Client).requireUnlocked(ctx, locked, "nothing was moved"); err != nil {
		return err
	}
	return m.findWarnings(ctx)
}

// check returns an error unless all the given secrets can move.
func (m *Move) check(ctx context.Context, secrets []*MovedSecret) error {
	if err := m.checkTarget(ctx, secrets); err != nil {
		return err
	}
	if faults := m.missingRights(ctx, secrets); len(faults) > 0 {
		return refusal(faults, "nothing was moved")
	}
	histories := migrate.ListHistories(ctx, m.Client, lists.Map(secrets, func(s *MovedSecret) dsv.Path { return s.From })...)
	faults, err := collectFaults(ctx, m.Note, "checked", secrets, func(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
		return m.inspect(ctx, histories, s)
	})
	if err == nil && len(faults) > 0 {
		return refusal(faults, "nothing was moved")
	}
	return err
}

func (m *Move) findSecrets(ctx context.Context) error {
	source := m.source()
	add := func(name string, from, to dsv.Path) {
		m.Secrets = append(m.Secrets, &MovedSecret{From: from, Secret: migrate.Secret{Source: source, Name: name, Target: m.Client, Path: to}})
	}
	if m.From == m.To {
		return dsv.Invalid("", "the old and the new name are the same")
	}
	if !m.movesNamespace() {
		add(m.From.Key.String(), m.From, m.To)
		return nil
	}
	if err := requireListAll(m.Rights, m.From.NS, m.Below); err != nil {
		return m.withRightsOnNamespaces(err)
	}
	if m.Below {
		if err := preflight.CheckNoneHidden(ctx, m.Client, source.Namespace); err != nil {
			return err
		}
	}
	names, err := source.Names(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		from, err := source.Path(name)
		if err != nil {
			return err
		}
		to, err := ResolveName(m.To.NS.String(), name)
		if err != nil {
			return dsv.Invalid("", fmt.Sprintf("%s cannot have a name in %s: %v", from, m.To.NS, err))
		}
		if source.Covers(to.NS) { // After an interruption, moved and unmoved secrets would be indistinguishable.
			return dsv.Invalid("", fmt.Sprintf("%s would become %s, which is also inside the source: move in two steps, through another namespace", from, to))
		}
		add(name, from, to)
	}
	for i, s := range m.Secrets {
		if i > 0 && m.Secrets[i-1].From.NS == s.From.NS {
			s.after = m.Secrets[i-1].From.Key.String()
		}
	}
	return m.findFreeNames(ctx)
}

// findFreeNames lists the target if the token may list all of it, so that only the names in use need a closer look.
func (m *Move) findFreeNames(ctx context.Context) error {
	view, err := preflight.FetchProtection(ctx, m.Client)
	if err != nil || requireListAll(m.Rights, m.To.NS, m.Below) != nil || len(view.Hidden(m.To.NS.String())) > 0 {
		return err
	}
	target := migrate.Cluster{Client: m.Client, Namespace: m.To.NS.String(), Below: m.Below}
	listed, err := target.Survey(ctx, dsv.ListOptions{Deleted: true})
	if err != nil {
		return nil // The look at each name says what is wrong.
	}
	inUse := lists.Set(lists.Map(listed, func(l migrate.Listed) dsv.Path { return l.Path }))
	for _, s := range m.Secrets {
		s.isFree = !inUse[s.Path]
	}
	return nil
}

func (m *Move) checkTarget(ctx context.Context, secrets []*MovedSecret) error {
	check, err := newTargetCheck(ctx, m.Client)
	if err != nil {
		return err
	}
	writes := lists.Map(secrets, func(s *MovedSecret) pendingWrite { return pendingWrite{from: s.From.NS, to: s.Path} })
	if err := check.validate(writes...); err != nil {
		return err
	}
	m.Warnings = append(m.Warnings, check.warnings(writes)...)
	return nil
}

// inspect loads the history of a secret, and checks both its old and its new name.
func (m *Move) inspect(ctx context.Context, histories migrate.Histories, s *MovedSecret) (_ *dsv.Fault, err error) {
	if s.History, err = histories.Of(ctx, s.From); err != nil {
		return nil, err
	}
	origin := s.History.Origin
	hidden := s.History.Recoverable()
	switch {
	case s.History.Vacated != "":
		return faultOf(s.From, dsv.CodeNotFound, "does not exist: it %s", s.History.Vacated), nil
	case origin == nil:
		return faultOf(s.From, dsv.CodeNotFound, "does not exist: check the name, or whether it has moved already"), nil
	case !format.Level(origin.Metadata.Level).Has(format.Exposure): // The copy would lose the mark of an exposure.
		return nil, format.Level(origin.Metadata.Level).Require(format.Exposure, "")
	case origin.Metadata.Importing:
		return faultOf(s.From, dsv.CodeImporting, "is not complete: first finish the import or the move that is creating it"), nil
	case len(hidden) > 0 && !m.DropDeleted:
		return faultOf(s.From, dsv.CodeDeleted, "has the deleted %s, which nobody can read: run dsvctl secret undelete --versions, "+
			"or accept the loss with --drop-deleted-versions", versionList(hidden)), nil
	}
	if secret, isRecord := attachment.SecretOf(s.From, s.History.Labels); isRecord && requireVerbs(m.Rights, auth.Read, secret) != nil {
		return faultOf(s.From, dsv.CodeDenied, "has the passwords of %s, which this token may not read", secret), nil
	}
	if fault := requireVerbs(m.Rights, verbsToReceive(s.History), s.Path); fault != nil {
		return fault, nil
	}
	return s.inspectTarget(ctx)
}

// targetHistory returns the current history of the new name.
func (s *MovedSecret) targetHistory(ctx context.Context) (migrate.History, error) {
	return migrate.Cluster{Client: s.Target, Namespace: s.Path.NS.String()}.History(ctx, s.Path.Key.String())
}

// inspectTarget accepts a new name that is free, or that holds a copy from an earlier run.
func (s *MovedSecret) inspectTarget(ctx context.Context) (*dsv.Fault, error) {
	if s.isFree {
		s.State = migrate.New
		return nil, nil
	}
	there, err := s.targetHistory(ctx)
	switch {
	case err != nil:
		return nil, err
	case there.Origin == nil:
		s.State = migrate.New
	case !mayBeCopy(there, s.History):
		return faultOf(s.Path, dsv.CodeExists, "exists, or has a history: choose another name, or remove it with dsvctl secret purge"), nil
	case there.Origin.Metadata.Importing:
		s.State = migrate.InProgress
	default:
		s.State = migrate.Imported
	}
	return nil, nil
}

// mayBeCopy reports whether the history at the target starts as a copy of the source would.
// The target must also be younger than the source.
// Otherwise two moves in opposite directions could each mistake the other's source for their copy, and purge both.
func mayBeCopy(there, source migrate.History) bool {
	if !there.Origin.Arrived.After(source.Origin.Arrived.Time) {
		return false
	}
	if len(there.Versions) == 0 || len(source.Versions) == 0 {
		return len(there.Versions) == len(source.Versions) && there.Labels == source.Labels && there.Limits == source.Limits
	}
	return there.Origin.Imported && there.Versions[0].Author == source.Versions[0].Author && sameStartTime(there.Versions[0], source.Versions[0])
}

func sameStartTime(a, b migrate.Version) bool {
	return len(a.Intervals) > 0 && len(b.Intervals) > 0 && a.Intervals[0].From.Equal(b.Intervals[0].From.Time)
}
