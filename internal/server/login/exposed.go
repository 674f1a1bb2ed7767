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

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// maxExposures is the number of rows from which only static tokens get another. Callers can make any number of the
// other credentials.
const maxExposures = 256

// exposure is an end-to-end credential that was sent to this node as a gateway. It holds nothing secret, and has one
// of Token, Chain and Issuer.
type exposure struct {
	Name   string `json:"name"`             // of the caller
	Token  string `json:"token,omitempty"`  // the id of a static token
	Chain  []byte `json:"chain,omitempty"`  // of a pass or a child
	Issuer string `json:"issuer,omitempty"` // of a JWT

	SeenMicros int64 `json:"seen_us"`
	EndMicros  int64 `json:"end_us,omitempty"` // 0 = never

	chain *auth.Chain
}

// remedy returns the command that ends the credential. It also identifies the exposure.
func (e exposure) remedy() string {
	switch {
	case e.chain != nil:
		return "dsvctl access logout --accessor " + e.chain.Accessor().String()
	case e.Issuer != "":
		return fmt.Sprintf("dsvctl access logout --issuer %s --name '%s'", e.Issuer, strings.ReplaceAll(e.Name, "'", `'\''`))
	}
	return "dsvctl token revoke " + e.Token
}

func (e exposure) key() []byte { return state.ExposureKey(sha256.Sum256([]byte(e.remedy()))) }

// exposures mirrors the rows of the store.
type exposures struct {
	writing sync.Mutex // It orders the changes of the store, for which a status must not wait.
	byKey   sync.Map
}

func (x *exposures) load(tx store.Txn) error {
	return store.Scan(tx, []byte(state.ExposureRows), func(row store.Row) error {
		var e exposure
		err := json.Unmarshal(row.Value, &e)
		if err == nil && e.Chain != nil {
			e.chain, err = auth.ParseChain(e.Chain)
		}
		if err != nil {
			return state.ErrRow
		}
		x.byKey.Store(string(row.Key), e)
		return nil
	})
}

func (x *exposures) all() map[string]exposure {
	all := map[string]exposure{}
	for key, e := range x.byKey.Range {
		all[key.(string)] = e.(exposure)
	}
	return all
}

// NoteExposedToken raises a finding for an authenticated end-to-end token whose text this node has got.
func (s *Service) NoteExposedToken(ctx context.Context, caller *auth.Caller, signer *auth.Signer) {
	if chain := signer.Chain; chain != nil {
		s.noteExposure(ctx, exposure{Name: caller.Name, Chain: []byte(chain.Encoded()), chain: chain})
		return
	}
	s.noteExposure(ctx, exposure{Name: caller.Name, Token: signer.ID, EndMicros: caller.ExpiresMicros})
}

// NoteExposedJWT raises a finding for a genuine JWT of an end-to-end issuer that this node has got. It lasts until the
// given time, or until a later logout of the name.
func (s *Service) NoteExposedJWT(ctx context.Context, issuer, name string, until time.Time) {
	s.noteExposure(ctx, exposure{Name: name, Issuer: issuer, EndMicros: until.UnixMicro()})
}

func (s *Service) noteExposure(ctx context.Context, e exposure) {
	s.exposed.writing.Lock()
	defer s.exposed.writing.Unlock()
	all := s.exposed.all()
	key := e.key()
	earlier, known := all[string(key)]
	if known && earlier.EndMicros >= e.EndMicros && !s.hasEnded(earlier) {
		return
	}
	if !known && e.Token == "" && len(all) >= maxExposures {
		return
	}
	e.SeenMicros = time.Now().UnixMicro()
	s.exposed.byKey.Store(string(key), e)
	value, _ := json.Marshal(e) // Plain fields always encode.
	if err := s.rep.PutOwn(context.WithoutCancel(ctx), store.Row{Key: key, Value: value}); err != nil {
		s.logger.Warn("cannot store that an end-to-end credential is exposed, so a restart forgets it", "remedy", e.remedy(), "err", err)
	}
}

// hasEnded reports whether an exposed credential has expired or was revoked. A node that doubts its settings cannot tell.
func (s *Service) hasEnded(e exposure) bool {
	switch {
	case e.EndMicros != 0 && time.Now().UnixMicro() >= e.EndMicros:
		return true
	case s.rep.Health().CanAuthenticate() != nil:
		return false
	case e.chain != nil:
		_, err := s.callerOf(e.chain)
		return err != nil
	case e.Issuer != "":
		policy := s.rep.Tokens().Policy()
		logout := policy.LogoutOf(e.Issuer, e.Name)
		return policy.IssuerNamed(e.Issuer) == nil || logout != nil && logout.AtMicros >= e.SeenMicros
	}
	return !s.rep.Tokens().Has(e.Token)
}

// Exposed returns a finding for each end-to-end credential that this node has seen and that still counts. Each cause is
// in words that follow the node's name.
func (s *Service) Exposed() (found []*health.Finding) {
	all := s.exposed.all()
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if e := all[key]; !s.hasEnded(e) {
			seen := time.UnixMicro(e.SeenMicros).UTC().Format(time.RFC3339)
			found = append(found, health.CredentialExposed.Newf(
				"has seen an end-to-end credential of %q at %s. End it: %s", e.Name, seen, e.remedy()))
		}
	}
	return found
}

// sweepExposures deletes the rows of credentials that have ended.
func (s *Service) sweepExposures(ctx context.Context) error {
	s.exposed.writing.Lock()
	defer s.exposed.writing.Unlock()
	for key, e := range s.exposed.all() {
		if !s.hasEnded(e) {
			continue
		}
		if err := s.rep.DeleteOwn(ctx, []byte(key)); err != nil {
			return err
		}
		s.exposed.byKey.Delete(key)
	}
	return nil
}
