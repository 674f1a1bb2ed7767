package setup

import (
	"context"
	"crypto/ed25519"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Protection is what an operator hands out to end-to-end clients.
type Protection struct {
	Prefixes    dsv.Protected `json:"protected"`
	Fingerprint string        `json:"fingerprint"` // of the newest CONFIG
}

// ParseProtected reads prefixes as people write them, with / for all namespaces. The error is KindInvalid.
func ParseProtected(given []string) (dsv.Protected, error) {
	var prefixes dsv.Protected
	for _, text := range given {
		switch {
		case text == "/":
			text = ""
		case text == "": // A variable that is not set must not protect everything for good.
			return nil, dsv.Invalid("prefix", "is empty: name a namespace, or / for all of them")
		case strings.ContainsAny(text, ",*:"):
			return nil, dsv.Invalid("prefix", "must be one namespace, without a key or a pattern: it covers all below it")
		}
		prefixes = append(prefixes, text)
	}
	if err := meta.CheckProtected(prefixes); err != nil {
		return nil, err
	}
	return prefixes.With(), nil
}

// spellProtected returns what ParseProtected reads.
func spellProtected(p dsv.Protected) []string {
	return lists.Map(p, func(prefix string) string { return dsv.Protected{prefix}.String() })
}

// coversAll reports whether a valid list of a topology protects all that another does.
func coversAll(valid, given []string) bool {
	own, _ := ParseProtected(valid)
	others, err := ParseProtected(given)
	return err == nil && slices.Equal(own, own.With(others...))
}

// Protect has the holders serve only end-to-end callers under some prefixes, for good. It changes nothing unless confirm
// accepts those of them that are new. After an error it can be run again.
func (r *Runner) Protect(
	ctx context.Context, key ed25519.PrivateKey, prefixes dsv.Protected, confirm func(added dsv.Protected) error,
) (Protection, error) {
	l, err := r.openLog(ctx, "dsvctl protect "+strings.Join(spellProtected(prefixes), " "), key)
	if err != nil {
		return Protection{}, err
	}
	defer l.close()
	if err := l.protect(ctx, key, prefixes, confirm); err != nil {
		return Protection{}, err
	}
	if err := r.awaitProtection(ctx, key, l.found.config); err != nil {
		return Protection{}, err
	}
	return protectionOf(l.found.configs, l.found.config), nil
}

func (l *configLog) protect(
	ctx context.Context, key ed25519.PrivateKey, prefixes dsv.Protected, confirm func(dsv.Protected) error,
) error {
	next := l.found.config
	added, err := newlyProtected(next, prefixes)
	if err != nil {
		return err
	}
	if len(added) == 0 { // An earlier run may have reached only the control topic.
		return l.spread(ctx)
	}
	if err := confirm(added); err != nil {
		return err
	}
	next.Protected = next.Protected.With(added...)
	return l.enforce(ctx, next, key)
}

// newlyProtected returns those of the prefixes that a CONFIG does not cover, or why its successor cannot.
func newlyProtected(conf meta.Config, prefixes dsv.Protected) (dsv.Protected, error) {
	added := slices.DeleteFunc(slices.Clone(prefixes), conf.Protected.Covers)
	if len(added) > 0 && conf.Level < meta.ProtectedLevel {
		return nil, dsv.Invalid("", "a protected prefix needs level 6: upgrade all nodes, then run dsvctl log upgrade")
	}
	return added, meta.CheckProtected(conf.Protected.With(added...))
}

// PlanProtection returns the prefixes that Protect would add, and changes nothing in the cluster.
func (r *Runner) PlanProtection(ctx context.Context, prefixes dsv.Protected) (dsv.Protected, error) {
	l, err := r.openLog(ctx, "dsvctl protect", nil)
	if err != nil {
		return nil, err
	}
	defer l.close()
	return newlyProtected(l.found.config, prefixes)
}

// awaitProtection waits until the nodes that answer have read a CONFIG, and warns of the members that have not.
func (r *Runner) awaitProtection(ctx context.Context, key ed25519.PrivateKey, conf meta.Config) error {
	aware, _, err := r.awaitConfig(ctx, key, conf, conf.Members)
	if err != nil {
		return err
	}
	for _, id := range conf.Members {
		if !slices.Contains(aware, id) {
			r.say("WARNING: %s has not confirmed this. Until it has read the log, it gives ordinary callers its shards "+
				"of the old values, and takes no new ones: see dsvctl status", id)
		}
	}
	return nil
}

// Protection reads from the log what is protected now.
func (r *Runner) Protection(ctx context.Context) (Protection, error) {
	l, err := r.openLog(ctx, "dsvctl protect", nil)
	if err != nil {
		return Protection{}, err
	}
	defer l.close()
	return protectionOf(l.found.configs, l.found.config), nil
}

// KnownProtection is Protection as the last command in this directory has seen it.
func (r *Runner) KnownProtection() (Protection, error) {
	configs, conf, err := r.known()
	if err != nil || len(configs) == 0 {
		return Protection{}, err
	}
	return protectionOf(configs, conf), nil
}

func protectionOf(configs []*metapb.Config, newest meta.Config) Protection {
	return Protection{
		Prefixes:    append(dsv.Protected{}, newest.Protected...),
		Fingerprint: meta.Fingerprints(configs)[len(configs)-1],
	}
}

// noteProtected keeps the topology's list as the log has it, for a restore from older backups.
func (r *Runner) noteProtected(conf meta.Config) error {
	now := spellProtected(conf.Protected)
	if slices.Equal(now, r.t.Protected) {
		return nil
	}
	if !coversAll(now, r.t.Protected) {
		r.say("WARNING: %s has listed a prefix that is not protected. Only dsvctl protect adds one.", r.lay.Topology())
	}
	r.t.Protected = now
	return r.writeTopology()
}

// tellFingerprint follows a change of the members or their keys, which end-to-end clients have pinned.
func (r *Runner) tellFingerprint() {
	if p, _ := r.KnownProtection(); len(p.Prefixes) > 0 { // The command has just read that file.
		r.say("Give the end-to-end clients of %v the new fingerprint %s: see docs/operate/protect.md", p.Prefixes, p.Fingerprint)
	}
}

// protectedAfterRestore returns what the first CONFIG after a restore protects. The topology may know of prefixes that
// were protected only after the backups, whose newest CONFIG is conf.
func protectedAfterRestore(t *Topology, conf meta.Config) (dsv.Protected, error) {
	wanted, err := ParseProtected(t.Protected)
	if err != nil {
		return nil, err
	}
	if len(wanted) > 0 && conf.Level < meta.ProtectedLevel {
		return nil, dsv.Invalid("BACKUP", "is from before level 6, so the restore cannot protect "+wanted.String()+
			". Take the key protected out of the topology, and afterwards run dsvctl log upgrade and dsvctl protect")
	}
	all := conf.Protected.With(wanted...)
	return all, meta.CheckProtected(all)
}

// checkRestoredProtection settles what a restore will protect, before anything is made.
func (r *Runner) checkRestoredProtection() error {
	newest := slices.MaxFunc(r.Restore, func(a, b Backup) int { return len(a.Configs) - len(b.Configs) })
	conf, _ := newest.Config() // CompareBackups has verified each chain.
	all, err := protectedAfterRestore(&r.Topology, conf)
	if err != nil || len(all) == 0 {
		return err
	}
	listed, _ := ParseProtected(r.Topology.Protected) // protectedAfterRestore has read them.
	if unlisted := slices.DeleteFunc(slices.Clone(all), listed.Covers); len(unlisted) > 0 {
		r.say("The backups protect %v, which the topology does not list. That protection is kept.", unlisted)
	}
	r.Topology.Protected = spellProtected(all) // They stay even if the node with the newest backup never starts.
	if later := slices.DeleteFunc(all, conf.Protected.Covers); len(later) > 0 {
		r.say("WARNING: the backups are older than the protection of %v. "+
			"Nodes may have seen the values that come back there: replace them.", later)
	}
	return nil
}

// tellRestoredProtection names all that a restore protects, also if that is nothing. Only the operator can know of a
// prefix that is newer than both the backups and the topology.
func (r *Runner) tellRestoredProtection(all dsv.Protected) {
	known := "none"
	if len(all) > 0 {
		known = all.String()
	}
	r.say("Protected prefixes, by the backups and the topology: %s. ANY OTHER PREFIX COMES BACK UNPROTECTED. "+
		"If dsvctl protect has named one since, protect it again: see docs/operate/protect.md#backups-and-recovery", known)
}

// Endpoints returns the address of each member's API, except on machines that are marked as stolen.
func (r *Runner) Endpoints() []string {
	return lists.Map(r.unstolenMembers(), func(m config.Member) string { return "https://" + m.API })
}
