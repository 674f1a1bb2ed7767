package login

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// refreshInterval is how often an issuer's keys are fetched, and so how long a withdrawn key is still accepted.
	refreshInterval = 5 * time.Minute
	// minFetchInterval is the least time between two fetches from one issuer. It is needed because anybody can trigger
	// a fetch with an unknown key id.
	minFetchInterval = 10 * time.Second
	// fetchWaitTimeout is how long logins wait for a fetch, counted from its start. The fetch continues without them.
	fetchWaitTimeout = 2 * time.Second
)

var errFetching = errors.New("it has not answered yet")

// keyring has the keys of the issuers. It fetches them at an issuer's first login and regularly from then on, and
// keeps the last good set in the store.
type keyring struct {
	member     replica.Member
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions

	tasks  *replica.Tasks
	dialer dial.Func
	logger *slog.Logger

	mu      sync.Mutex
	sources map[sourceID]*keySource
}

// sourceID identifies one revision of an issuer. It covers the content too, because a rebuilt log can lose a revision
// and reuse its number.
type sourceID = [sha256.Size]byte

func sourceOf(i *auth.Issuer) sourceID {
	content := []string{i.ID, i.Kind, i.Issuer, i.DiscoveryURL, i.JWKSURL, i.Keys, i.CA}
	return sha256.Sum256(fmt.Appendf(nil, "%d %q", i.Revision, content))
}

// keySource is what a node knows of the keys of one revision of an issuer. keyring.mu guards it.
type keySource struct {
	stored   []byte        // the text in the store
	set      *jwt.KeySet   // nil until a good set was read
	err      error         // why set may be outdated
	began    time.Time     // when the last fetch started
	fetching chan struct{} // is closed when the running fetch ends; nil if none runs
}

func newKeyring(cfg Config, tasks *replica.Tasks, logger *slog.Logger) *keyring {
	return &keyring{
		member:     cfg.Member,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,

		tasks:   tasks,
		dialer:  cfg.Dial,
		logger:  logger,
		sources: map[sourceID]*keySource{},
	}
}

func (r *keyring) load(tx store.Txn) error {
	return store.Scan(tx, []byte(state.IssuerKeyRows), func(row store.Row) error {
		var id sourceID
		copy(id[:], row.Key[len(state.IssuerKeyRows):])
		r.sources[id] = &keySource{stored: row.Value}
		return nil
	})
}

// find returns the issuer's key for which signed returns true. If there is none, it fetches the issuer's keys again,
// unless it has just done so. The error is a refusal, or KindUnavailable if the issuer cannot be asked.
func (r *keyring) find(ctx context.Context, issuer *auth.Issuer, t *jwt.Token, signed func(*jwt.Key) bool) (*jwt.Key, error) {
	source := r.source(issuer)
	before, _ := r.current(source)
	if key := keyIn(before, signed); key != nil {
		return key, nil
	}
	if done, began := r.refresh(issuer, source, minFetchInterval); done != nil {
		select {
		case <-done:
		case <-time.After(fetchWaitTimeout - time.Since(began)):
		case <-ctx.Done():
		}
	}
	set, err := r.current(source)
	if set != before {
		if key := keyIn(set, signed); key != nil {
			return key, nil
		}
	}
	switch {
	case keyIn(set, func(k *jwt.Key) bool { return k.MatchesHeader(t) }) != nil:
		return nil, refusal(dsv.ReasonSignature, "the JWT was not signed by the issuer %s", issuer.Name)
	case err != nil && issuer.Keys != "":
		return nil, refusal(dsv.ReasonKey, "the keys of the issuer %s cannot be used: %v", issuer.Name, err)
	case err != nil || set == nil:
		return nil, unavailable("%s cannot get the keys of the issuer %s: %.400v", r.member.Node, issuer.Name, err)
	case set.Unusable[t.KeyID] != nil:
		return nil, refusal(dsv.ReasonKey, "the key %.64q of the issuer %s cannot be used: %v", t.KeyID, issuer.Name, set.Unusable[t.KeyID])
	}
	return nil, refusal(dsv.ReasonKey, "the issuer %s has no key %.64q for %s", issuer.Name, t.KeyID, t.Algorithm)
}

// byFingerprint is find for the key under which somebody has made a proof.
func (r *keyring) byFingerprint(ctx context.Context, issuer *auth.Issuer, t *jwt.Token, fingerprint []byte) (*jwt.Key, error) {
	return r.find(ctx, issuer, t, func(k *jwt.Key) bool { return k.MatchesHeader(t) && bytes.Equal(k.Fingerprint[:], fingerprint) })
}

// matchingKeys is like find, but returns all keys that match the JWT's header. With refetch it fetches the keys again
// even if some match.
func (r *keyring) matchingKeys(ctx context.Context, issuer *auth.Issuer, t *jwt.Token, refetch bool) ([]*jwt.Key, error) {
	_, err := r.find(ctx, issuer, t, func(k *jwt.Key) bool { return !refetch && k.MatchesHeader(t) })
	set, _ := r.current(r.source(issuer))
	if keyIn(set, func(k *jwt.Key) bool { return k.MatchesHeader(t) }) == nil {
		return nil, err
	}
	return lists.FilterMap(set.Keys, func(k *jwt.Key) (*jwt.Key, bool) { return k, k.MatchesHeader(t) }), nil
}

func keyIn(set *jwt.KeySet, wanted func(*jwt.Key) bool) *jwt.Key {
	if set == nil {
		return nil
	}
	if i := slices.IndexFunc(set.Keys, wanted); i >= 0 {
		return set.Keys[i]
	}
	return nil
}

// source returns the source of an issuer, with the keys that are at hand without a fetch.
func (r *keyring) source(issuer *auth.Issuer) *keySource {
	id := sourceOf(issuer)
	r.mu.Lock()
	defer r.mu.Unlock()
	source := r.sources[id]
	if source == nil {
		source = new(keySource)
		r.sources[id] = source
	}
	switch {
	case source.set != nil:
	case issuer.Keys != "":
		source.set, source.err = parseKeySet(issuer, []byte(issuer.Keys))
	case source.stored != nil:
		source.set, _ = parseKeySet(issuer, source.stored) // A fetch replaces what cannot be read.
	}
	return source
}

// current returns the keys of a source, which may be nil, and an error if they may be outdated.
func (r *keyring) current(source *keySource) (*jwt.KeySet, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if source.fetching != nil && source.err == nil {
		return source.set, errFetching
	}
	return source.set, source.err
}

// refresh starts a fetch, unless one runs or began less than minInterval ago. done is nil if none runs.
func (r *keyring) refresh(issuer *auth.Issuer, source *keySource, minInterval time.Duration) (done <-chan struct{}, began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := issuer.Keys == "" && source.fetching == nil && time.Since(source.began) >= minInterval
	stored := source.stored
	if due && r.tasks.Go(func() { r.fetch(r.tasks.Ctx, issuer, source, stored) }) {
		source.began = time.Now()
		source.fetching = make(chan struct{})
	}
	return source.fetching, source.began
}

// fetch replaces the keys of a source as a whole, or leaves them as they are.
func (r *keyring) fetch(ctx context.Context, issuer *auth.Issuer, source *keySource, stored []byte) {
	var set *jwt.KeySet
	text, err := fetchKeySet(ctx, r.dialer, issuer)
	if err == nil {
		set, err = parseKeySet(issuer, text)
	}
	if err != nil && ctx.Err() == nil {
		r.logger.Warn("cannot fetch the keys of an issuer; the last good ones stay in use", "issuer", issuer.Name, "err", err)
	}
	if err == nil && !bytes.Equal(text, stored) && r.save(ctx, issuer, text) {
		stored = text
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		source.set = set
	}
	source.stored = stored
	source.err = err
	close(source.fetching)
	source.fetching = nil
}

// save reports whether it has stored a key set. If not, the next fetch tries again.
func (r *keyring) save(ctx context.Context, issuer *auth.Issuer, text []byte) bool {
	err := r.db.PutLocal(ctx, store.Row{Key: state.IssuerKeysKey(sourceOf(issuer)), Value: text})
	if err != nil && ctx.Err() == nil {
		r.logger.Warn("cannot store the keys of an issuer", "issuer", issuer.Name, "err", err)
	}
	return err == nil
}

// parseKeySet reads the keys of an issuer. In a SPIFFE bundle the keys for JWTs have the use jwt-svid, but with OIDC
// discovery they are ordinary signature keys.
func parseKeySet(issuer *auth.Issuer, text []byte) (*jwt.KeySet, error) {
	use := jwt.UseSignature
	if issuer.Kind == dsv.IssuerSPIFFE && issuer.DiscoveryURL == "" {
		use = jwt.UseSVID
	}
	set, err := jwt.ParseKeySet(text, use)
	if err != nil {
		return nil, err
	}
	return &set, nil
}

// upkeep fetches the key sets that are due, and drops those of issuers that were changed or deleted.
func (r *keyring) upkeep(ctx context.Context) error {
	if r.health.CanAuthenticate() != nil { // The settings may be incomplete.
		return nil
	}
	inUse, dropped := r.prune()
	for issuer, source := range inUse {
		r.refresh(issuer, source, refreshInterval)
	}
	if len(dropped) == 0 {
		return nil
	}
	return r.db.DeleteLocal(ctx, dropped...)
}

// prune forgets the sources that no issuer has any more. It returns the others, and the keys of the rows to delete.
func (r *keyring) prune() (inUse map[*auth.Issuer]*keySource, dropped [][]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	issuers := map[sourceID]*auth.Issuer{}
	for _, issuer := range r.partitions.Tokens().Policy().Issuers() {
		issuers[sourceOf(issuer)] = issuer
	}
	inUse = map[*auth.Issuer]*keySource{}
	for id, source := range r.sources {
		if issuer := issuers[id]; issuer != nil {
			inUse[issuer] = source
		} else if source.fetching == nil {
			delete(r.sources, id)
			dropped = append(dropped, state.IssuerKeysKey(id))
		}
	}
	return inUse, dropped
}

// keyFailure is a failed attempt to fetch the keys of an issuer.
type keyFailure struct {
	issuer  string
	err     error
	hasKeys bool // from an earlier attempt
}

// failures returns the current issuers whose keys could not be fetched at the last attempt.
func (r *keyring) failures() (failures []keyFailure) {
	for _, issuer := range r.partitions.Tokens().Policy().Issuers() {
		id := sourceOf(issuer)
		r.mu.Lock()
		if source := r.sources[id]; source != nil && source.err != nil {
			failures = append(failures, keyFailure{issuer.Name, source.err, source.set != nil || source.stored != nil})
		}
		r.mu.Unlock()
	}
	return failures
}
