package login

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/holder"
)

const (
	// maxVerified is how many verified chains are cached. Each takes about 1.5 KB.
	maxVerified = 16384
	// settledStoresTTL is how long the gateway caches the stores that are active in all partitions.
	settledStoresTTL = 100 * time.Millisecond
)

// verifiedChain is a chain whose signatures are genuine. It does not mean that the token is valid: whether the signers'
// stores are still active, and all else that can change, is looked up at each use.
type verifiedChain struct {
	*auth.Chain
	restore   string // the id of the restore that its links are signed for
	signers   []signer
	statement atomic.Pointer[verifiedStatement] // the last one
}

type signer struct {
	member dsv.NodeID
	store  dsv.StoreID
}

type verifiedStatement struct {
	signature string
	store     dsv.StoreID
}

// activeStore returns the store by which a member's signature counts, or the zero id.
type activeStore func(member dsv.NodeID) dsv.StoreID

// settledStores caches the result of SettledStores, which is too slow to call for each request.
type settledStores struct {
	byMember map[dsv.NodeID]dsv.StoreID
	at       time.Time
}

// Authenticate returns the caller of a token that was shown to this node, and that [auth.ParseSigner] has read.
func (s *Service) Authenticate(ctx context.Context, chain *auth.Chain) (*auth.Caller, error) {
	caller, err := s.authenticateLocally(ctx, chain)
	if err == errMaybeExpired || err == errUnendorsed && chain.At(0).Lease.Renewable() {
		if err := s.lookUpRenewals(ctx, chain); err != nil {
			return nil, err
		}
		caller, err = s.authenticateLocally(ctx, chain)
	}
	if err == errMaybeExpired || err == errUnendorsed && !s.isLagging() {
		return nil, errInvalidToken
	}
	return caller, err
}

// Recheck is Authenticate for a chain that it has accepted before. It never waits, so after an error only Authenticate
// can tell whether the token has ended.
func (s *Service) Recheck(chain *auth.Chain) (*auth.Caller, error) {
	if err := s.verifySettled(chain); err != nil {
		return nil, err
	}
	return s.callerOf(chain)
}

// authenticateLocally is Authenticate with only the notes that this node has. It asks no other member for renewals.
func (s *Service) authenticateLocally(ctx context.Context, chain *auth.Chain) (*auth.Caller, error) {
	if err := s.verifySettled(chain); err != nil {
		return nil, err
	}
	if chain.Pass != nil {
		if err := s.partitions.AwaitSettings(ctx, chain.Pass.SettingsRevision); err != nil {
			return nil, err
		}
	}
	return s.callerOf(chain)
}

// AuthenticateStatement is a holder's check of a request that a gateway sends for a pass or a child. It verifies the
// chain against the active stores of partition p, and that the token has signed the statement for this node's store. It
// returns the caller.
func (s *Service) AuthenticateStatement(p dsv.Partition, chain, statement []byte) (*auth.Caller, error) {
	v, err := s.verify(string(chain), func(member dsv.NodeID) dsv.StoreID {
		if store := s.partitions.StoreOf(p, member); !store.Retired {
			return store.ID
		}
		return dsv.StoreID{}
	})
	if err != nil {
		return nil, err
	}
	if !v.hasSignedStatement(s.member.ClusterID, statement, s.identity.OwnStores(p)) {
		return nil, holder.ErrOtherStore
	}
	return s.callerOf(v.Chain)
}

// callerOf makes the checks of a verified chain that depend on the time, the notes and the settings.
func (s *Service) callerOf(chain *auth.Chain) (*auth.Caller, error) {
	now := time.Now()
	expiry := s.ExpiryOf(chain) // This comes first, since a revocation may bring a renewal that nobody has endorsed.
	if s.IsRevoked(chain) {
		return nil, errInvalidToken
	}
	caller, err := s.callerBySettings(chain, now)
	if err != nil {
		return nil, err
	}
	if now.UnixMicro() >= expiry {
		return nil, errMaybeExpired
	}
	caller.ExpiresMicros = s.notes.expiryOf(chain, len(chain.Links))
	return caller, nil
}

// callerBySettings makes those checks of callerOf that no note changes.
func (s *Service) callerBySettings(chain *auth.Chain, now time.Time) (*auth.Caller, error) {
	if chain.ExpiresMicros() > now.Add(auth.MaxTTL+jwt.Leeway).UnixMicro() {
		return nil, errInvalidToken
	}
	return s.partitions.Tokens().CallerOf(chain, now.UnixMicro())
}

// verifySettled is verify where no partition is named. Only stores that are active in all of them count, so that the
// gateway refuses what some holders would never accept.
func (s *Service) verifySettled(chain *auth.Chain, carried ...auth.Renewal) error {
	stores := s.settled.Load()
	active := func(member dsv.NodeID) dsv.StoreID { return stores.byMember[member] }
	if stores != nil && time.Since(stores.at) < settledStoresTTL && s.cachedChain(chain.Encoded(), active) != nil {
		return nil
	}
	_, err := s.verify(chain.Encoded(), s.settledNow(), carried...)
	return err
}

// settledNow reads the stores that are active in all partitions, and caches them.
func (s *Service) settledNow() activeStore {
	stores := &settledStores{byMember: s.partitions.SettledStores(), at: time.Now()}
	s.settled.Store(stores)
	return func(member dsv.NodeID) dsv.StoreID { return stores.byMember[member] }
}

// verify checks the signatures of an encoded chain: each link, and on a pass those of k members' active stores. carried
// are the renewals that have come with the chain.
func (s *Service) verify(encoded string, active activeStore, carried ...auth.Renewal) (*verifiedChain, error) {
	if v := s.cachedChain(encoded, active); v != nil {
		return v, nil
	}
	chain, err := auth.ParseChain([]byte(encoded))
	if err != nil {
		return nil, err
	}
	now := time.Now().UnixMicro()
	if now >= chain.HardExpiresMicros() || len(chain.Endorsements) > s.member.Quorum.K+auth.SpareEndorsements {
		return nil, errInvalidToken
	}
	if chain.Pass != nil && chain.Pass.Replica != "" && !s.partitions.Config().Level.Has(format.Replicas) {
		return nil, errLevelTooLow
	}
	if chain.Pass != nil && len(chain.Pass.Groups) > 0 && !s.partitions.Config().Level.Has(format.Temporary) {
		return nil, errLevelTooLow
	}
	restore, err := s.lastRestore()
	if err != nil {
		return nil, err
	}
	signers, err := s.knownSigners(chain, active, carried)
	if err != nil {
		return nil, err
	}
	v := &verifiedChain{Chain: chain, restore: restore, signers: signers}
	if !v.endorsed(s.member.Quorum.K, active) {
		return nil, errUnendorsed
	}
	if err := s.partitions.Tokens().VerifyLinks(s.member.ClusterID, restore, chain, now); err != nil {
		return nil, err
	}
	s.verified.Add(chain.Encoded(), v)
	return v, nil
}

// cachedChain returns a chain that was verified before and whose signers are still active, or nil.
func (s *Service) cachedChain(encoded string, active activeStore) *verifiedChain {
	v, ok := s.verified.Get(encoded)
	if !ok || !v.endorsed(s.member.Quorum.K, active) {
		return nil
	}
	if restore, err := s.lastRestore(); err != nil || restore != v.restore {
		return nil
	}
	return v
}

// knownSigners is signersOf with the renewal that this node has stored, beside the carried ones.
func (s *Service) knownSigners(chain *auth.Chain, active activeStore, carried []auth.Renewal) ([]signer, error) {
	signers := s.signersOf(chain, active, carried...)
	if len(signers) == s.member.Quorum.K {
		return signers, nil
	}
	stored, err := s.notes.renewalsOf(chain.Lineage()[:1])
	if len(stored) == 0 {
		return signers, err
	}
	return s.signersOf(chain, active, append(stored, carried...)...), nil
}

// signersOf returns up to k distinct members whose active stores have signed the pass of a chain, or a renewal of it.
func (s *Service) signersOf(chain *auth.Chain, active activeStore, renewals ...auth.Renewal) []signer {
	if chain.Pass == nil {
		return nil
	}
	pass := chain.Pass.Bytes()
	return s.signersBy(active, func(store dsv.StoreID) bool {
		onPass := func(e auth.Endorsement) bool { return e.SignedPassBy(store, s.member.ClusterID, pass) }
		onRenewal := func(r auth.Renewal) bool { return r.Generation == 0 && r.EndorsedBy(store, s.member.ClusterID, chain) }
		return slices.ContainsFunc(chain.Endorsements, onPass) || slices.ContainsFunc(renewals, onRenewal)
	})
}

// signersBy returns up to k distinct members whose active stores have signed something.
func (s *Service) signersBy(active activeStore, hasSigned func(dsv.StoreID) bool) (signers []signer) {
	for _, member := range s.partitions.Config().Members {
		store := active(member)
		if len(signers) < s.member.Quorum.K && hasSigned(store) {
			signers = append(signers, signer{member, store})
		}
	}
	return signers
}

// endorsed reports whether the chain has all the signers that it needs. A child of a static token needs none.
func (v *verifiedChain) endorsed(k int, active activeStore) bool {
	replaced := func(s signer) bool { return active(s.member) != s.store }
	return v.Pass == nil || len(v.signers) == k && !slices.ContainsFunc(v.signers, replaced)
}

// hasSignedStatement reports whether the token's key has signed a statement for one of the stores.
func (v *verifiedChain) hasSignedStatement(cluster string, statement []byte, stores []dsv.StoreID) bool {
	last := v.statement.Load()
	if last != nil && last.signature == string(statement) && slices.Contains(stores, last.store) {
		return true
	}
	for _, store := range stores {
		if v.VerifyStatement(cluster, statement, store) {
			v.statement.Store(&verifiedStatement{string(statement), store})
			return true
		}
	}
	return false
}

// isLagging reports whether other nodes have applied log records, and so maybe a JOIN, that this node has yet to apply.
func (s *Service) isLagging() bool {
	for p := range dsv.Partition(s.partitions.Count()) {
		if s.sync.Behind(p) && !s.partitions.StopOf(p).Stopped() {
			return true
		}
	}
	return false
}

func (s *Service) evictExpiredChains() {
	now := time.Now().UnixMicro()
	for _, v := range s.verified.Values() {
		if now >= s.ExpiryOf(v.Chain) {
			s.verified.Remove(v.Encoded())
		}
	}
}
