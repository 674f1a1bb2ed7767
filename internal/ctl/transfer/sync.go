package transfer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// Sync is one run of an import from another cluster. It lists both sides, and inspects only the secrets whose
// [migrate.Mark] is not current. It keeps no state of its own, and never writes to the source.
type Sync struct {
	Source, Target *client.Client
	From, To       string // namespaces, with all below them; "" stands for all
	Except         []string
	Revive         []string // patterns as in Except, for secrets to import even though they were purged at the target
	DropDeleted    bool     // deleted versions may be imported without their values
	Prune          bool     // what the source has deleted, trimmed, destroyed or purged is taken from the copies too
	Verify         bool     // inspect all secrets, and compare all values
	DryRun         bool
	Note           output.NoteFunc
	Confirm        func(Arrivals) error // may be nil; it is called before the first write

	// Changes is what Run has done, or would do.
	Changes []SyncChange

	source, target side
	except, revive patterns
	check          targetCheck
}

// SyncChange is what happens to one secret.
type SyncChange struct {
	Secret    string `json:"secret"`
	State     string `json:"state"`     // new, changed, deleted, replaced or purged
	Versions  int    `json:"versions"`  // how many are imported
	Destroyed int    `json:"destroyed"` // how many of the copy's versions are destroyed
}

// Destroys reports whether the change removes values permanently.
func (c SyncChange) Destroys() bool {
	return c.Destroyed > 0 || c.State == syncPurged || c.State == syncReplaced
}

// side is one of the two clusters.
type side struct {
	migrate.Cluster
	id     string
	tree   auth.Prefix
	rights *auth.Caller
	view   preflight.Protection
	listing
}

func (s *side) open(ctx context.Context, c *client.Client, namespace string) (err error) {
	s.Cluster = migrate.Cluster{Client: c, Namespace: namespace, Below: true}
	if s.tree, err = auth.ParsePrefix(namespace); err != nil {
		return err
	}
	scope, err := c.SettingScope(ctx)
	if err != nil {
		return err
	}
	s.id = scope.Cluster
	if s.listing, err = s.list(ctx); err != nil {
		return err
	}
	me, err := c.WhoAmI(ctx) // This call comes last, so that its answer has every protected prefix that the list omitted.
	if err != nil {
		return err
	}
	s.rights = auth.CallerWith(me.Rules)
	s.view = preflight.ProtectionOf(c, me)
	return nil
}

// listing is the list of one side's secrets, keyed by name relative to its namespace.
type listing struct {
	secrets map[string]migrate.Listed
	purged  map[string]bool     // the names that anybody but an import has purged or moved away
	former  map[string][]string // the earlier names of moved secrets
}

func (s *side) list(ctx context.Context) (listing, error) {
	listed, err := s.List(ctx, dsv.ListOptions{Deleted: true, SyncMarks: true})
	all := listing{make(map[string]migrate.Listed, len(listed)), map[string]bool{}, map[string][]string{}}
	for _, l := range listed {
		name := s.Name(l.Path)
		switch {
		case !l.Purged:
			all.secrets[name] = l
		case l.SyncMark == "":
			all.purged[name] = true
		}
		for _, to := range l.MovedTo {
			if s.Covers(to.NS) {
				all.former[s.Name(to)] = append(all.former[s.Name(to)], name)
			}
		}
	}
	return all, err
}

func (s *side) listsAll() bool { return s.rights.AllowTree(auth.List, s.tree) == nil }

// sourceError marks an error as coming from the source cluster.
func sourceError(err error) error {
	if err == nil {
		return nil
	}
	e := *dsv.AsError(err)
	e.Op = strings.TrimSpace("at the source: " + e.Op)
	return &e
}

// Run succeeds only if the target ends up with everything that the source has.
// A fault in one secret does not stop the others.
func (s *Sync) Run(ctx context.Context) error {
	if err := s.open(ctx); err != nil {
		return err
	}
	work, faults := s.plan()
	if len(faults) > 0 {
		return refusal(faults, "nothing was imported")
	}
	if err := s.checkLocks(ctx, work); err != nil {
		return err
	}
	if s.Confirm != nil {
		if err := s.Confirm(s.arrivals(work)); err != nil {
			return err
		}
	}
	s.noteOldSource()
	s.check.warn(s.Note, lists.FilterMap(work, s.pendingWriteOf))
	err := s.importNew(ctx, work)
	if err == nil {
		rest := slices.DeleteFunc(slices.Clone(work), func(p *pair) bool { return p.change.State != "" })
		faults, err = collectFaults(ctx, s.Note, "checked", rest, s.syncSecret)
	}
	s.Changes = lists.FilterMap(work, func(p *pair) (SyncChange, bool) { return p.change, p.change.State != "" })
	if err != nil {
		s.Note("the import is not complete. Run the same command again to continue")
		return err
	}
	for _, step := range []func(context.Context) ([]dsv.Fault, error){s.syncSettings, s.syncEnvironments, s.changedMeanwhile} {
		more, err := step(ctx)
		if err != nil {
			return err
		}
		faults = append(faults, more...)
	}
	if err := s.warnOfRotationRecords(ctx); err != nil {
		return err
	}
	faults = append(faults, s.reportDifferences(work)...)
	s.summarize(len(work))
	if !s.source.listsAll() {
		faults = append(faults, dsv.Fault{Name: cmp.Or(s.From, "/"), Code: dsv.CodeVersionMismatch,
			Detail: "may have more, since the source's token lists only a part of it: name that part, like dsv:CONTEXT/NAMESPACE"})
	}
	if len(faults) > 0 {
		return refusal(faults, "the two sides still differ")
	}
	return nil
}

func (s *Sync) open(ctx context.Context) error {
	s.except = patterns{list: s.Except, target: s.To, fromCluster: true}
	s.revive = patterns{list: s.Revive, target: s.To, fromCluster: true}
	if err := s.source.open(ctx, s.Source, s.From); err != nil {
		return sourceError(err)
	}
	if err := s.target.open(ctx, s.Target, s.To); err != nil {
		return err
	}
	s.check = targetCheck{source: s.source.view, target: s.target.view, staysPurged: s.staysPurged}
	from, to := s.source.tree, s.target.tree
	overlap := from == to || from.Covers(to.Namespace()) || to.Covers(from.Namespace())
	switch {
	case s.source.id == s.target.id && overlap:
		return dsv.Invalid("", "the source and the target are the same cluster, and their namespaces overlap: choose the target with --context")
	case s.Prune && !s.source.listsAll():
		return dsv.E(dsv.KindDenied, dsv.CodeDenied, "--prune needs a token that may list all of "+cmp.Or(s.From, "/")+" at the source")
	}
	return nil
}

// plan returns the secrets that must be inspected, and the faults that are evident from the two lists.
func (s *Sync) plan() (work []*pair, faults []dsv.Fault) {
	faults = s.hiddenAtSource()
	for _, name := range slices.Sorted(maps.Keys(s.source.secrets)) {
		if s.except.match(name) {
			continue
		}
		p, fault := s.pairOf(name)
		if fault != nil {
			faults = append(faults, *fault)
			continue
		}
		isCurrent := p.mark.State != "" && p.mark.State == migrate.ParseMark(s.target.secrets[name].SyncMark).State
		if s.Verify || !isCurrent {
			work = append(work, p)
		}
	}
	work = append(work, s.orphans()...)
	if len(s.source.secrets)+len(work) == 0 {
		faults = append(faults, dsv.Fault{Name: cmp.Or(s.From, "/"), Code: dsv.CodeNotFound, Detail: "has no secret at the source"})
	}
	return work, append(faults, s.except.unmatched()...)
}

// hiddenAtSource returns a fault for each protected prefix that the source does not list, unless Except leaves it out.
// Its secrets would otherwise count as gone, and Prune would purge their copies.
func (s *Sync) hiddenAtSource() (faults []dsv.Fault) {
	for _, prefix := range s.source.view.Hidden(s.From) {
		sub := strings.TrimPrefix(strings.TrimPrefix(prefix, s.From), "/")
		if !s.except.matchTree(sub) {
			detail := "is protected at the source: import it between two end-to-end contexts, and give --except " + sub + "/ here"
			faults = append(faults, dsv.Fault{Name: cmp.Or(prefix, "/"), Code: dsv.CodeProtected, Detail: detail})
		}
	}
	return faults
}

func (s *Sync) pairOf(name string) (*pair, *dsv.Fault) {
	original := s.source.secrets[name]
	path, err := s.target.Path(name)
	if err != nil {
		return nil, faultOf(original.Path, dsv.CodeOf(err), "cannot be stored: %v", err)
	}
	switch err := s.check.validate(pendingWrite{from: original.Path.NS, to: path}); {
	case dsv.CodeOf(err) == dsv.CodeDestroyed:
		return nil, faultOf(path, dsv.CodeDestroyed, "was purged or moved here: leave it out with --except, or bring it back with --revive %s", path)
	case err != nil:
		return nil, faultOf(original.Path, dsv.CodeOf(err), "cannot come: %s", dsv.AsError(err).Detail)
	}
	p := &pair{name: name, path: path, mark: migrate.MarkOf(s.source.id, original)}
	if here, exists := s.target.secrets[name]; exists && !p.isCopy(here.SyncMark) {
		return nil, p.conflictFault()
	}
	if fault := s.checkFormerNames(p); fault != nil {
		return nil, fault
	}
	if fault := requireVerbs(s.source.rights, auth.Read|auth.History, original.Path); fault != nil {
		fault.Detail += " at the source"
		return nil, fault
	}
	return p, requireVerbs(s.target.rights, auth.List|auth.Read|auth.History|auth.Import, path)
}

// checkFormerNames keeps a rename at the source from undoing what the target has done to the secret under an earlier name.
func (s *Sync) checkFormerNames(p *pair) *dsv.Fault {
	if _, hasCome := s.target.secrets[p.name]; hasCome || s.revive.match(p.name) {
		return nil
	}
	const advice = "leave it out with --except, or import it with --revive"
	for _, former := range s.source.former[p.name] {
		switch here, exists := s.target.secrets[former]; {
		case s.target.purged[former]:
			return faultOf(p.path, dsv.CodeDestroyed, "had the name %s, which was purged or moved here: %s %s", former, advice, p.path)
		case exists && here.SyncMark == "":
			return faultOf(p.path, dsv.CodeExists, "had the name %s, which was written here: %s %s", former, advice, p.path)
		}
	}
	return nil
}

func (s *Sync) staysPurged(p dsv.Path) bool {
	name := s.target.Name(p)
	return s.target.purged[name] && !s.revive.match(name)
}

// orphans returns the copies whose originals are gone: the source does not list them, although the token
// may list their names.
func (s *Sync) orphans() (found []*pair) {
	for name, here := range s.target.secrets {
		if _, listed := s.source.secrets[name]; listed || s.except.match(name) {
			continue
		}
		original, err := s.source.Path(name)
		if err != nil || requireVerbs(s.source.rights, auth.List, original) != nil {
			continue
		}
		p := &pair{name: name, path: here.Path, mark: migrate.MarkOf(s.source.id, migrate.Listed{Path: original})}
		if p.isCopy(here.SyncMark) {
			found = append(found, p)
		}
	}
	slices.SortFunc(found, func(a, b *pair) int { return cmp.Compare(a.name, b.name) })
	return found
}

func (s *Sync) noteOldSource() {
	for _, l := range s.source.secrets {
		if l.Changed == 0 {
			s.Note("note: the source's release cannot report what has changed, so every secret is checked. Upgrade its nodes for faster runs")
			return
		}
	}
}

// checkLocks refuses the run if it would destroy or purge in a locked namespace.
func (s *Sync) checkLocks(ctx context.Context, work []*pair) error {
	locks := locksOf(s.Target)
	var locked []*pair
	for _, p := range work {
		if _, exists := s.target.secrets[p.name]; !exists || !s.Prune {
			continue
		}
		by, err := locks.lockingNamespace(ctx, p.path.NS)
		if err != nil {
			return err
		}
		if by != "" {
			locked = append(locked, new(*p))
		}
	}
	trial := *s
	trial.DryRun = true
	if _, err := collectFaults(ctx, s.Note, "checked", locked, trial.syncSecret); err != nil {
		return err
	}
	return locks.requireUnlocked(ctx, lists.FilterMap(locked, func(p *pair) (dsv.Path, bool) { return p.path, p.change.Destroys() }), "nothing was imported")
}

// reportDifferences names the copies that still differ from their originals after a successful run. It returns a
// fault for each that looks safer than it is.
func (s *Sync) reportDifferences(work []*pair) (faults []dsv.Fault) {
	for _, p := range work {
		if len(p.kept) > 0 {
			s.Note("note: %s keeps %s, beyond the source's max-versions: --prune destroys such versions", p.path, versionList(p.kept))
		}
		if p.losesExposure {
			faults = append(faults, *faultOf(p.path, dsv.CodeVersionMismatch, "was exposed by a theft, which is reported for the copy "+
				"only if both clusters are at format level 7: replace the value at the source"))
		}
	}
	return faults
}

// pendingWriteOf returns the write for a pair. It reports false for a copy whose original is gone.
func (s *Sync) pendingWriteOf(p *pair) (pendingWrite, bool) {
	original, exists := s.source.secrets[p.name]
	a := pendingWrite{from: original.Path.NS, to: p.path}
	if s.target.purged[p.name] {
		a.vacated = "was purged or moved here"
	}
	return a, exists
}

// changedMeanwhile lists the source again, so that a forgotten writer does not go unnoticed.
func (s *Sync) changedMeanwhile(ctx context.Context) ([]dsv.Fault, error) {
	if s.DryRun {
		return nil, nil
	}
	now, err := s.source.list(ctx)
	if err != nil {
		return nil, sourceError(err)
	}
	all := maps.Clone(now.secrets)
	maps.Copy(all, s.source.secrets)
	var changed []string
	for name, l := range all {
		if now.secrets[name].Name != s.source.secrets[name].Name && !s.except.match(name) {
			changed = append(changed, l.Path.String())
		}
	}
	if len(changed) == 0 {
		return nil, nil
	}
	detail := fmt.Sprintf("has changed at the source meanwhile (%s in all): run the command again", output.Pluralize(len(changed), "secret"))
	return []dsv.Fault{{Name: slices.Min(changed), Code: dsv.CodeVersionMismatch, Detail: detail}}, nil
}

func (s *Sync) summarize(checked int) {
	count := map[string]int{}
	for _, change := range s.Changes {
		count[change.State]++
		switch {
		case s.DryRun:
		case change.State == syncPurged, change.State == syncReplaced:
			s.Note("%s %s", change.State, change.Secret)
		case change.Destroyed > 0:
			s.Note("destroyed %s of %s", output.Pluralize(change.Destroyed, "version"), change.Secret)
		case change.State == syncDeleted:
			s.Note("deleted %s", change.Secret)
		}
	}
	s.Note("%s at the source, %d looked at: %d new, %d changed, %d deleted, %d replaced, %d purged", output.Pluralize(len(s.source.secrets), "secret"),
		checked, count[syncNew], count[syncChanged], count[syncDeleted], count[syncReplaced], count[syncPurged])
	if n := lists.Count(slices.Collect(maps.Keys(s.source.secrets)), s.except.match); n > 0 {
		s.Note("left out by --except: %s", output.Pluralize(n, "secret"))
	}
	var own []string
	for name, l := range s.target.secrets {
		if _, listed := s.source.secrets[name]; !listed && l.SyncMark == "" && !s.except.match(name) {
			own = append(own, l.Path.String())
		}
	}
	if len(own) > 0 {
		s.Note("written here, and not at the source: %s, such as %s", output.Pluralize(len(own), "secret"), slices.Min(own))
	}
}
