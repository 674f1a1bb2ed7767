package transfer

import (
	"context"
	"reflect"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// Run moves what Plan has found. It purges no secret before all are copied and compared.
func (m *Move) Run(ctx context.Context) error {
	faults, err := m.inGroups(ctx, "copied", m.Secrets, (*moveGroup).copy)
	if err != nil {
		return m.interrupted(err)
	}
	if len(faults) > 0 {
		return refusal(faults, "the move is not complete, and this run has purged nothing")
	}
	if err := m.Records.Store(ctx, m.Client, m.Note, false); err != nil {
		return m.interrupted(err)
	}
	// A rotation record can be found only through its secret, so this order lets an interrupted move be repeated.
	faults, err = m.inGroups(ctx, "moved", m.Secrets[:m.numRotationRecords], (*moveGroup).purge)
	if err == nil && len(faults) == 0 {
		faults, err = m.inGroups(ctx, "moved", m.Secrets[m.numRotationRecords:], (*moveGroup).purge)
	}
	if err != nil {
		return m.interrupted(err)
	}
	if len(faults) == 0 && m.movesNamespace() {
		if faults, err = leftBehind(ctx, m.source(), true); err != nil {
			return m.interrupted(err)
		}
	}
	if len(faults) > 0 {
		return refusal(faults, "the move is not complete for "+output.Pluralize(len(faults), "secret"))
	}
	if err := m.vacateEnvironments(ctx); err != nil {
		return m.interrupted(err)
	}
	return nil
}

func (m *Move) interrupted(err error) error {
	m.Note("the move is not complete, and nothing is lost. Run the same command again to continue")
	return err
}

const keepOneAdvice = "See dsvctl secret history of both, purge the outdated one, and run the command again"

func copyAndCompare(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
	// The user may have taken long to confirm the plan, and an outdated copy would be live under the new name.
	now, err := s.Source.History(ctx, s.Name)
	if err != nil {
		return nil, err
	}
	if !sameHistory(now, s.History) {
		return faultOf(s.From, dsv.CodeVersionMismatch, "has changed meanwhile: run the command again"), nil
	}
	_, err = s.Copy(ctx)
	if kind := dsv.KindOf(err); kind == dsv.KindConflict || kind == dsv.KindPrecondition {
		return faultOf(s.Path, dsv.CodeExists, "was written by somebody else: see dsvctl secret history"), nil
	}
	if err != nil {
		return nil, err
	}
	difference, err := s.Compare(ctx)
	return s.faultOfDifference(difference), err
}

func (s *MovedSecret) faultOfDifference(difference string) *dsv.Fault {
	if difference == "" {
		return nil
	}
	return faultOf(s.Path, dsv.CodeVersionMismatch, "is not the same as %s: %s. %s", s.From, difference, keepOneAdvice)
}

func sameHistory(a, b migrate.History) bool {
	return a.Origin != nil && a.Labels == b.Labels && a.Limits == b.Limits && reflect.DeepEqual(a.Versions, b.Versions)
}

// checkCopy returns a fault if the copy of a secret is gone.
func checkCopy(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
	there, err := s.targetHistory(ctx)
	if err != nil {
		return nil, err
	}
	versions := len(s.History.Versions)
	copyIsGone := there.Origin == nil || len(there.Versions) < versions || versions > 0 && !there.Origin.Imported
	if copyIsGone {
		return faultOf(s.From, dsv.CodeVersionMismatch, "stays, because its copy %s was purged meanwhile", s.Path), nil
	}
	return nil, nil
}

// purgeOp returns the purge of the old name.
// It is conditional, so the log rejects it if the secret has changed since the plan.
func (s *MovedSecret) purgeOp() dsv.Op {
	op := dsv.Op{Kind: dsv.OpPurge, Key: s.From.Key, IfUnchangedSince: s.History.Origin.Metadata.Position.String()}
	if len(s.History.Versions) > 0 { // A restore must know that the values were moved, and not destroyed.
		op.MovedTo = s.Path.String()
	}
	return op
}

// purgeSource purges one old name.
func purgeSource(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
	options := &client.WriteOptions{IfUnchangedSince: &s.History.Origin.Metadata.Position}
	if s.purgeOp().MovedTo != "" {
		options.MovedTo = s.Path
	}
	_, err := s.Target.Purge(ctx, s.From, options)
	switch dsv.CodeOf(err) {
	case dsv.CodeVersionMismatch:
		return faultOf(s.From, dsv.CodeVersionMismatch, "has changed since it was copied to %s, so both stay. %s", s.Path, keepOneAdvice), nil
	case dsv.CodeNotFound:
		return faultOf(s.From, dsv.CodeVersionMismatch, "was purged or moved by somebody else meanwhile. Its copy %s stays", s.Path), nil
	}
	return nil, err
}

// leftBehind returns a fault for each secret that remains in source. It includes deleted secrets only if deleted is true.
func leftBehind(ctx context.Context, source migrate.Cluster, deleted bool) (faults []dsv.Fault, _ error) {
	listed, err := source.List(ctx, dsv.ListOptions{Deleted: deleted})
	for _, l := range listed {
		faults = append(faults, *faultOf(l.Path, dsv.CodeVersionMismatch, "was written meanwhile: stop its writer, and run the command again"))
	}
	return faults, err
}
