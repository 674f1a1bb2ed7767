package commitlog

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

const (
	formatVersion = 1
	nonceSize     = 12
	tagSize       = 16
	headerSize    = 1 + len(dsv.Incarnation{}) + nonceSize
	overhead      = headerSize + tagSize
	keyInfo       = "dsv commitlog record v1"
	maxAEADs      = 256 // incarnations whose keys are cached
)

// sealer encrypts and decrypts the values of Kafka records. It is safe for concurrent use.
type sealer struct {
	cfg    Config
	mine   cipher.AEAD
	others *lru.Cache[dsv.Incarnation, cipher.AEAD]

	hi uint32        // the first 32 bits of each nonce
	lo atomic.Uint64 // the other 64, a counter
}

func newSealer(cfg Config) *sealer {
	s := &sealer{cfg: cfg}
	s.others, _ = lru.New[dsv.Incarnation, cipher.AEAD](maxAEADs) // fails for a size below 1 only
	s.mine = s.derive(cfg.Incarnation)
	var start [nonceSize]byte
	_, _ = rand.Read(start[:])
	s.hi = binary.BigEndian.Uint32(start[:4])
	s.lo.Store(binary.BigEndian.Uint64(start[4:]))
	return s
}

// derive makes the AEAD of one incarnation.
func (s *sealer) derive(inc dsv.Incarnation) cipher.AEAD {
	key := crypt.Derive(s.cfg.Key.Reveal(), keyInfo+string(inc[:]))
	defer clear(key)
	return crypt.GCM(key)
}

// aad is the additional data of a record of inc in a topic's partition.
func (s *sealer) aad(topic string, part int32, inc dsv.Incarnation) []byte {
	b := make([]byte, 0, 1+4*4+len(s.cfg.ClusterID)+len(topic)+4+len(inc))
	b = append(b, formatVersion)
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(s.cfg.ClusterID))), s.cfg.ClusterID...)
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(topic))), topic...)
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, 4), uint32(part))
	return append(binary.BigEndian.AppendUint32(b, uint32(len(inc))), inc[:]...)
}

// seal makes the value of a record with this body.
func (s *sealer) seal(topic string, part int32, body []byte) []byte {
	inc := s.cfg.Incarnation
	v := make([]byte, headerSize, overhead+len(body))
	v[0] = formatVersion
	copy(v[1:], inc[:])
	nonce := v[headerSize-nonceSize : headerSize]
	binary.BigEndian.PutUint32(nonce, s.hi)
	binary.BigEndian.PutUint64(nonce[4:], s.lo.Add(1))
	return s.mine.Seal(v, nonce, body, s.aad(topic, part, inc))
}

// open decrypts v in place, and returns its incarnation and body. The body is nil if the value is void: malformed, from
// another cluster, altered or moved.
func (s *sealer) open(topic string, part int32, v []byte) (inc dsv.Incarnation, body []byte) {
	if len(v) < overhead || v[0] != formatVersion {
		return inc, nil
	}
	copy(inc[:], v[1:])
	aead, known := s.aead(inc)
	ct := v[headerSize:]
	body, err := aead.Open(ct[:0], v[headerSize-nonceSize:headerSize], ct, s.aad(topic, part, inc))
	if err != nil {
		return inc, nil
	}
	if !known { // cached only after it has decrypted a record, so garbage cannot evict other keys
		s.others.Add(inc, aead)
	}
	return inc, body
}

func (s *sealer) aead(inc dsv.Incarnation) (a cipher.AEAD, known bool) {
	if inc == s.cfg.Incarnation {
		return s.mine, true
	}
	if a, known = s.others.Get(inc); !known {
		a = s.derive(inc)
	}
	return a, known
}
