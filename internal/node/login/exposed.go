package login

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// maxExposures limits the stored exposures, because callers can create any number of passes, children and JWTs. Static
// tokens are exempt. Exposures copied from other members are counted separately, so that no member can crowd out those
// that this node sees itself.
const maxExposures = 256

// maxExposureRow bounds the bytes of a row that another member offers.
const maxExposureRow = 16 << 10

// exposure is an end-to-end credential that was sent to a gateway. It holds nothing secret, and has one
// of Token, Chain and Issuer.
type exposure struct {
	Name   string `json:"name"`             // of the caller
	Token  string `json:"token,omitempty"`  // the id of a static token
	Chain  []byte `json:"chain,omitempty"`  // of a pass or a child
	Issuer string `json:"issuer,omitempty"` // of a JWT

	Node          dsv.NodeID `json:"node"`             // one gateway that has seen it
	Copied        bool       `json:"copied,omitempty"` // from another member
	SeenMicros    int64      `json:"seen_us"`
	ExpiresMicros int64      `json:"end_us,omitempty"` // 0 = never
	// LogoutFromMicros is the earliest time of a logout that refuses a JWT for good. It can be later than SeenMicros.
	LogoutFromMicros int64 `json:"logout_from_us,omitempty"`

	chain *auth.Chain
}

// remedy returns the command that revokes the credential. It also identifies the exposure.
func (e exposure) remedy() string {
	switch {
	case e.chain != nil:
		return "dsvctl access logout --accessor " + e.chain.Accessor().String()
	case e.Issuer != "":
		return fmt.Sprintf("dsvctl access logout --issuer %s --name '%s'", e.Issuer, strings.ReplaceAll(e.Name, "'", `'\''`))
	}
	return "dsvctl token revoke " + e.Token
}

func (e exposure) id() [sha256.Size]byte { return sha256.Sum256([]byte(e.remedy())) }

func (e exposure) key() []byte { return state.ExposureKey(e.id()) }

func (e exposure) row() store.Row {
	value, _ := json.Marshal(e) // Plain fields always encode.
	return store.Row{Key: e.key(), Value: value}
}

// outlasts reports whether e may still be valid when other has expired, or when a logout has ended other.
func (e exposure) outlasts(other exposure) bool {
	expiresLater := other.ExpiresMicros != 0 && (e.ExpiresMicros == 0 || e.ExpiresMicros > other.ExpiresMicros)
	return expiresLater || e.LogoutFromMicros > other.LogoutFromMicros
}

// covering returns e, extended so that it lasts as long as other too. All JWTs of one name share a row.
func (e exposure) covering(other exposure) exposure {
	if e.ExpiresMicros != 0 {
		e.ExpiresMicros = max(e.ExpiresMicros, other.ExpiresMicros)
	}
	e.LogoutFromMicros = max(e.LogoutFromMicros, other.LogoutFromMicros)
	return e
}

// advice says how to end the credential.
func (e exposure) advice() string {
	if e.LogoutFromMicros <= e.SeenMicros {
		return "End it: " + e.remedy()
	}
	from := time.UnixMicro(e.LogoutFromMicros).UTC().Format(time.RFC3339)
	return fmt.Sprintf("Its iat claim is missing or in the future, so only a logout after %s revokes it permanently: %s", from, e.remedy())
}

// isWellFormed reports whether an exposure names one credential, in words that a status can show.
func (e exposure) isWellFormed() bool {
	_, err := dsv.ParseNodeID(string(e.Node))
	named := lists.Count([]string{e.Token, string(e.Chain), e.Issuer}, func(s string) bool { return s != "" })
	return err == nil && named == 1 && !strings.ContainsFunc(e.remedy(), unicode.IsControl)
}

func parseExposure(row []byte) (e exposure, err error) {
	err = json.Unmarshal(row, &e)
	if err == nil && e.Chain != nil {
		e.chain, err = auth.ParseChain(e.Chain)
	}
	return e, err
}

// exposures mirrors the rows of the store.
type exposures struct {
	writing sync.Mutex // It orders the changes of the store, for which a status must not wait.
	byKey   sync.Map
}

func (s *Service) loadExposures(tx store.Txn) error {
	return store.Scan(tx, []byte(state.ExposureRows), func(row store.Row) error {
		e, err := parseExposure(row.Value)
		if err != nil {
			return state.ErrRow
		}
		s.indexExposure(e)
		return nil
	})
}

// indexExposure makes an exposure known to the status and to the other members.
func (s *Service) indexExposure(e exposure) {
	s.exposed.byKey.Store(string(e.key()), e)
	s.notes.offerExposure(e.id(), e.row().Value)
}

func (x *exposures) all() map[string]exposure {
	all := map[string]exposure{}
	for key, e := range x.byKey.Range {
		all[key.(string)] = e.(exposure)
	}
	return all
}

// ReportExposedToken raises a finding for an authenticated end-to-end token whose text was sent to this node.
func (s *Service) ReportExposedToken(ctx context.Context, caller *auth.Caller, signer *auth.Signer) {
	if chain := signer.Chain; chain != nil {
		s.addExposure(ctx, exposure{Name: caller.Name, Chain: []byte(chain.Encoded()), chain: chain})
		return
	}
	s.addExposure(ctx, exposure{Name: caller.Name, Token: signer.ID, ExpiresMicros: caller.ExpiresMicros})
}

// ReportExposedJWT raises a finding for a genuine JWT of an end-to-end issuer that was sent to this node. The finding
// lasts until the given time, or until the name is logged out after now and not before logoutFrom.
func (s *Service) ReportExposedJWT(ctx context.Context, issuer, name string, until, logoutFrom time.Time) {
	s.addExposure(ctx, exposure{Name: name, Issuer: issuer, ExpiresMicros: until.UnixMicro(), LogoutFromMicros: logoutFrom.UnixMicro()})
}

func (s *Service) addExposure(ctx context.Context, e exposure) {
	s.exposed.writing.Lock()
	defer s.exposed.writing.Unlock()
	e.Node = s.member.Node
	e.SeenMicros = time.Now().UnixMicro()
	e, isNew := s.mergeExposure(e)
	if !isNew {
		return
	}
	s.indexExposure(e)
	if err := s.db.PutLocal(context.WithoutCancel(ctx), e.row()); err != nil {
		s.logger.Warn("cannot store that an end-to-end credential is exposed, so only other members keep it", "remedy", e.remedy(), "err", err)
	}
}

// copyExposures stores what is new among the exposures in another member's list. Exposures need no proof, because they
// only cause a warning.
func (s *Service) copyExposures(ctx context.Context, page *wire.NoteList) error {
	if len(page.GetExposures()) == 0 {
		return nil
	}
	// A token that this node does not know yet would seem to be revoked.
	if err := s.partitions.AwaitSettings(ctx, page.GetSettings()); err != nil {
		return err
	}
	s.exposed.writing.Lock()
	defer s.exposed.writing.Unlock()
	for _, row := range page.GetExposures() {
		e, err := parseExposure(row)
		if err != nil || len(row) > maxExposureRow || !e.isWellFormed() {
			continue
		}
		e.Copied = true
		e.SeenMicros = min(e.SeenMicros, time.Now().UnixMicro()) // Otherwise the next logout would not clear it.
		e.LogoutFromMicros = min(e.LogoutFromMicros, time.Now().Add(jwt.Leeway).UnixMicro())
		if s.isExpiredOrRevoked(e) {
			continue
		}
		e, isNew := s.mergeExposure(e)
		if !isNew {
			continue
		}
		if err := s.db.PutLocal(ctx, e.row()); err != nil {
			return err
		}
		s.indexExposure(e)
	}
	return nil
}

// mergeExposure returns the row to store for an exposure. It returns false if the exposure adds nothing to what this
// node knows, or does not fit within maxExposures.
func (s *Service) mergeExposure(e exposure) (exposure, bool) {
	all := s.exposed.all()
	if earlier, known := all[string(e.key())]; known {
		if s.isExpiredOrRevoked(earlier) {
			return e, true
		}
		return e.covering(earlier), e.outlasts(earlier)
	}
	maps.DeleteFunc(all, func(_ string, other exposure) bool { return other.Copied != e.Copied })
	return e, e.Token != "" || len(all) < maxExposures
}

// isExpiredOrRevoked reports whether an exposed credential has expired or was revoked. While this node cannot rely on
// its settings, it checks only the stored expiry.
func (s *Service) isExpiredOrRevoked(e exposure) bool {
	switch {
	case e.ExpiresMicros != 0 && time.Now().UnixMicro() >= e.ExpiresMicros:
		return true
	case s.health.CanAuthenticate() != nil:
		return false
	case e.chain != nil:
		_, err := s.callerOf(e.chain)
		return err != nil
	case e.Issuer != "":
		policy := s.partitions.Tokens().Policy()
		logout := policy.LogoutOf(e.Issuer, e.Name)
		return policy.IssuerNamed(e.Issuer) == nil || logout != nil && logout.AtMicros >= max(e.SeenMicros, e.LogoutFromMicros)
	}
	return !s.partitions.Tokens().Has(e.Token)
}

// Exposed returns a finding for each end-to-end credential that a gateway has seen and that is still valid.
func (s *Service) Exposed() (found []*health.Finding) {
	all := s.exposed.all()
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if e := all[key]; !s.isExpiredOrRevoked(e) {
			seen := time.UnixMicro(e.SeenMicros).UTC().Format(time.RFC3339)
			found = append(found, health.CredentialExposed.Newf(
				"%s has seen an end-to-end credential of %q at %s. %s", e.Node, e.Name, seen, e.advice()))
		}
	}
	return found
}

// gcExposures deletes the rows of credentials that have expired or were revoked.
func (s *Service) gcExposures(ctx context.Context) error {
	s.exposed.writing.Lock()
	defer s.exposed.writing.Unlock()
	for key, e := range s.exposed.all() {
		if !s.isExpiredOrRevoked(e) {
			continue
		}
		if err := s.db.DeleteLocal(ctx, []byte(key)); err != nil {
			return err
		}
		s.exposed.byKey.Delete(key)
		s.notes.withdrawExposure(e.id())
	}
	return nil
}
