package transfer

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// The states of a SyncChange.
const (
	syncNew      = "new"
	syncChanged  = "changed"
	syncDeleted  = "deleted"
	syncReplaced = "replaced"
	syncPurged   = "purged"
)

// pair is a secret at the source, and its copy. Either may be missing.
type pair struct {
	name   string
	path   dsv.Path // of the copy
	mark   migrate.Mark
	change SyncChange

	kept          []uint64 // versions that only the source has trimmed
	losesExposure bool     // the source is below level 7, and does not give the mark that a compromise has exposed the secret
}

// isCopy reports whether a secret with this sync mark is an unmodified copy of the pair's original.
func (p *pair) isCopy(mark string) bool { return migrate.ParseMark(mark).Source == p.mark.Source }

func (p *pair) conflictFault() *dsv.Fault {
	return faultOf(p.path, dsv.CodeExists, "was written on both sides: keep this one with --except, or purge it here and name it with --revive")
}

// syncSecret brings one copy up to date. A concurrent write on either side is a fault of this secret alone, and no error.
func (s *Sync) syncSecret(ctx context.Context, p *pair) (*dsv.Fault, error) {
	fault, err := s.catchUp(ctx, p)
	switch dsv.KindOf(err) {
	case dsv.KindNotFound, dsv.KindGone, dsv.KindConflict, dsv.KindPrecondition:
		return faultOf(p.path, dsv.CodeVersionMismatch, "has changed meanwhile (%v): run the command again", err), nil
	}
	return fault, err
}

func (s *Sync) catchUp(ctx context.Context, p *pair) (*dsv.Fault, error) {
	// The copy is read first.
	// Otherwise a second importer could advance the copy beyond the state of the source that this one has read.
	copied, err := s.target.History(ctx, p.name)
	if err != nil {
		return nil, err
	}
	source, err := s.source.History(ctx, p.name)
	if err != nil {
		return nil, sourceError(err)
	}
	return s.follow(ctx, p, source, copied, func(ops []dsv.Op) error { return s.apply(ctx, p, copied, ops) })
}

// follow calls apply with the steps that make a copy like its source, unless it finds a fault. Then it sets p.change.
func (s *Sync) follow(ctx context.Context, p *pair, source, copied migrate.History, apply func([]dsv.Op) error) (*dsv.Fault, error) {
	_, wasListed := s.target.secrets[p.name]
	switch {
	case source.Origin == nil && copied.Origin == nil:
		return nil, nil
	case copied.Origin == nil && wasListed:
		return faultOf(p.path, dsv.CodeVersionMismatch, "was purged here meanwhile: run the command again"), nil
	case copied.Origin != nil && !p.isCopy(copied.Origin.Metadata.SyncMark):
		return p.conflictFault(), nil
	case source.Origin != nil && source.Origin.Metadata.Importing:
		return faultOf(p.path, dsv.CodeImporting, "is not complete at the source: first finish the import or the move that is creating it there"), nil
	}
	divergence, err := s.divergence(ctx, p, source, copied)
	if err != nil {
		return nil, err
	}
	loss := divergence
	if loss == "" {
		loss = describeRemoval(source, copied)
	}
	if loss != "" && !s.Prune {
		return faultOf(p.path, dsv.CodeVersionMismatch, "%s: give --prune to follow the source, or keep it with --except", loss), nil
	}
	if !s.Prune {
		p.kept = migrate.LossOf(source, copied).Trimmed
	}
	exposed := s.source.secrets[p.name].Stolen || source.Origin != nil && source.Origin.Stolen
	p.losesExposure = exposed && !slices.ContainsFunc(source.Versions, func(v migrate.Version) bool { return v.Exposure != "" })
	state, ops := p.steps(source, copied, divergence != "")
	if len(ops) == 0 {
		return nil, nil
	}
	if fault := s.checkSteps(p, source, ops); fault != nil {
		return fault, nil
	}
	if !s.DryRun {
		if err := apply(ops); err != nil {
			return nil, err
		}
	}
	p.change = SyncChange{Secret: p.path.String(), State: state, Versions: lists.Count(ops, addsVersion)}
	for _, op := range ops {
		p.change.Destroyed += len(op.Versions)
	}
	return nil, nil
}

func addsVersion(op dsv.Op) bool { return op.Import != nil && !op.Import.Amend }

// describeRemoval describes what a copy would lose by following its source, or returns "".
// Such a loss needs Prune, since it may be only the clean-up of a cluster that its users have left.
func describeRemoval(source, copied migrate.History) string {
	switch loss := migrate.LossOf(source, copied); {
	case len(loss.Destroyed) > 0:
		return "has " + versionList(loss.Destroyed) + " destroyed at the source"
	case loss.Deleted:
		return "is deleted at the source"
	case loss.Expired:
		return "has expired at the source"
	case loss.Shortened:
		return "expires earlier at the source"
	case len(loss.Hidden) > 0:
		return "has " + versionList(loss.Hidden) + " deleted at the source"
	}
	return ""
}

// divergence says why only a purge can make the copy like its source, or returns "".
func (s *Sync) divergence(ctx context.Context, p *pair, source, copied migrate.History) (string, error) {
	if source.Vacated != "" {
		return "is gone at the source, where it " + source.Vacated, nil
	}
	if source.Origin == nil {
		return "is gone at the source", nil
	}
	if why := migrate.Divergence(source, copied); why != "" || !s.Verify {
		return why, nil
	}
	both := migrate.Secret{Source: s.source.Cluster, Name: p.name, Target: s.Target, Path: p.path}
	for i, v := range copied.Versions {
		if v.Destroyed || source.Versions[i].Destroyed {
			continue
		}
		if what, err := both.CompareValue(ctx, v.Version); what != "" || err != nil {
			return fmt.Sprintf("has another value in version %d than the source", v.Version), err
		}
	}
	return "", nil
}

func (p *pair) steps(source, copied migrate.History, diverged bool) (state string, _ []dsv.Op) {
	// The mark lets a later run distinguish this purge from a user's.
	purge := []dsv.Op{{Kind: dsv.OpPurge, SyncMark: migrate.Mark{Source: p.mark.Source}.String()}}
	switch {
	case source.Origin == nil:
		return syncPurged, purge
	case diverged:
		return syncReplaced, append(purge, migrate.Steps(source, migrate.History{}, p.mark)...)
	case len(p.kept) > 0: // The mark has no State, so a run with Prune inspects the secret again.
		ops := migrate.Steps(source, copied, migrate.Mark{Source: p.mark.Source})
		return syncChanged, slices.DeleteFunc(ops, func(op dsv.Op) bool { return op.Kind == dsv.OpDestroy })
	case copied.Origin == nil:
		return syncNew, migrate.Steps(source, copied, p.mark)
	}
	if migrate.LossOf(source, copied).Deleted {
		return syncDeleted, migrate.Steps(source, copied, p.mark)
	}
	return syncChanged, migrate.Steps(source, copied, p.mark)
}

// checkSteps refuses all steps of a secret if one would lose a value, or be denied.
func (s *Sync) checkSteps(p *pair, source migrate.History, ops []dsv.Op) *dsv.Fault {
	verbs := auth.Import
	var hidden []uint64
	for _, op := range ops {
		if addsVersion(op) && source.Versions[op.Import.Version-1].Recoverable {
			hidden = append(hidden, op.Import.Version)
		}
		limitsVersions := op.Metadata != nil && op.Metadata.MaxVersions != nil
		if op.Kind == dsv.OpDestroy || op.Kind == dsv.OpPurge || limitsVersions {
			verbs |= auth.Destroy
		}
		if op.Kind == dsv.OpSetMetadata {
			verbs |= auth.Update
		}
	}
	if len(hidden) > 0 && !s.DropDeleted {
		return faultOf(p.path, dsv.CodeDeleted, "has the deleted %s at the source, which nobody can read: run dsvctl secret undelete --versions there, "+
			"or accept the loss with --drop-deleted-versions", versionList(hidden))
	}
	return requireVerbs(s.target.rights, verbs, p.path)
}

// apply writes the steps. It reads all values before the first step, which may be a purge.
// The log rejects a step if anything else has changed the copy since the previous step.
func (s *Sync) apply(ctx context.Context, p *pair, copied migrate.History, ops []dsv.Op) error {
	ops = slices.Clone(ops)
	for i, op := range ops {
		if !op.HasValue() {
			continue
		}
		value, err := s.source.Value(ctx, p.name, op.Import.Version)
		if err != nil {
			return sourceError(err)
		}
		defer value.Wipe()
		ops[i].Value = value
	}
	var since string
	if copied.Origin != nil {
		since = copied.Origin.Metadata.Position.String()
	} else {
		ops[0].IfLastVersion = new(uint64)
	}
	for _, op := range ops {
		op.Key = p.path.Key
		op.IfUnchangedSince = since
		done, err := s.Target.Batch(ctx, p.path.NS, []dsv.Op{op}, nil)
		if err != nil {
			return err
		}
		since = done.Position.String()
	}
	return nil
}
