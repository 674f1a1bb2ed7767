package recovery

// The operator's tool leaves two kinds of signed settings in the control topic of a rebuilt log. Nodes never apply
// them as settings. Both name the log key by its SHA-256: a cluster that is restored for practice has another key, so
// its log never counts in the live cluster. Earlier versions named no key.

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

const (
	// claimType is the type of a claim, with which a tool begins a generation. The claim of a second tool abandons
	// that generation, unless it is complete by then.
	claimType = "log"
	// maxClaim bounds the bytes of a claim. Claims must be kept in memory until the CONFIGs are read that say who may
	// sign one.
	maxClaim = 256
	// filledType begins the type of the setting that FilledSetting returns.
	filledType = "log filled"
)

// logKeyID returns how a record names a log key.
func logKeyID(logKey dsv.Secret) []byte {
	sum := sha256.Sum256(logKey.Reveal())
	return sum[:]
}

// claim appends this tool's claim to the generation cfg.Generation, which l has open. The incarnation distinguishes one
// tool from another.
func claim(ctx context.Context, l *commitlog.Log, cfg commitlog.Config, key ed25519.PrivateKey) error {
	s := &auth.Setting{
		Type:  claimType,
		Id:    strconv.Itoa(cfg.Generation),
		Value: append(cfg.Incarnation[:], logKeyID(cfg.Key)...),
	}
	auth.SignAs(auth.Operator, key, cfg.ClusterID, s)
	return Append(ctx, l, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}}, commitlog.Control)
}

// isClaim reports whether s has the form of a claim to a generation of the log with this key. It verifies no signature.
func isClaim(s *auth.Setting, generation int, keyID []byte) bool {
	if generation <= 0 || s.GetType() != claimType || s.GetId() != strconv.Itoa(generation) {
		return false
	}
	namesNoKey := len(s.GetValue()) == len(dsv.Incarnation{})
	return proto.Size(s) <= maxClaim && (namesNoKey || bytes.HasSuffix(s.GetValue(), keyID))
}

// FilledSetting returns the setting with which the operator states that all partitions of a rebuilt log have their
// snapshots. first is the CONFIG with which that log begins. The setting belongs in the control topic, between first
// and that topic's own snapshot. Without it, anybody with the log key could complete the control topic with copied
// records, and nodes would wait for snapshots that never come. restored says that the log is rebuilt from backups.
func FilledSetting(first meta.Config, key ed25519.PrivateKey, logKey dsv.Secret, restored bool) *auth.Setting {
	s := &auth.Setting{Type: filledType, Id: strconv.Itoa(first.Generation), Value: logKeyID(logKey)}
	if restored { // Earlier versions would skip the revocations of such a log, so they must not recognize it.
		s.Type += " from backups"
	}
	auth.SignAs(auth.Operator, key, first.ID(), s)
	return s
}

// isFilled reports whether s is the FilledSetting for the log that begins with first and has this key.
func isFilled(s *auth.Setting, first meta.Config, keyID []byte) bool {
	if !strings.HasPrefix(s.GetType(), filledType) || !bytes.HasPrefix(keyID, s.GetValue()) {
		return false
	}
	return auth.VerifySettingAny(first.Operators, first.ID(), s)
}
