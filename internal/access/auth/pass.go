package auth

import (
	"crypto/ed25519"
	"encoding/base32"
	"encoding/hex"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// LoginPrefix begins the id of a caller who has logged in.
const LoginPrefix = "login:"

// Pass is the public part of the token that a login gives. It is valid once k members have signed it for the cluster.
type Pass struct {
	BindingID, RoleID               string // of the binding with the lowest id, and of its first role
	BindingRevision, IssuerRevision uint64
	Values                          []string    // of that binding's variables
	Others                          []Admission // of the other bindings
	Groups                          []string    // see SetGroups

	SettingsRevision uint64 // a revision that has all the settings above; a node at an older one is behind
	Name             string // of the caller
	Replica          string // see ReplicaOf; may be ""
	Key              [ed25519.PublicKeySize]byte
	ExpiresMicros    int64 // the first microsecond at which the pass is expired, unless it is renewed
	Lease            Lease
}

// Bytes returns what members sign.
func (p *Pass) Bytes() []byte {
	var b cryptobyte.Builder
	addID(&b, p.BindingID)
	addID(&b, p.RoleID)
	b.AddUint64(p.BindingRevision)
	b.AddUint64(p.IssuerRevision)
	b.AddUint64(p.SettingsRevision)
	b.AddBytes(p.extension())
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(p.Name)) })
	b.AddBytes(p.Key[:])
	p.Lease.writeExpiry(&b, uint64(p.ExpiresMicros))
	return b.BytesOrPanic()
}

// ParsePass accepts exactly what [Pass.Bytes] writes.
func ParsePass(b []byte) (*Pass, error) {
	s := cryptobyte.String(b)
	p := new(Pass)
	if !p.read(&s) || !s.Empty() {
		return nil, errInvalidToken
	}
	return p, nil
}

func (p *Pass) read(s *cryptobyte.String) bool {
	var name cryptobyte.String
	var expiry uint64
	ok := readID(s, &p.BindingID) &&
		readID(s, &p.RoleID) &&
		s.ReadUint64(&p.BindingRevision) &&
		s.ReadUint64(&p.IssuerRevision) &&
		s.ReadUint64(&p.SettingsRevision) &&
		p.readExtension(s) &&
		s.ReadUint8LengthPrefixed(&name) &&
		s.CopyBytes(p.Key[:]) &&
		p.Lease.readExpiry(s, &expiry)
	p.ExpiresMicros = int64(expiry)
	p.Name = string(name)
	return ok && p.Lease.allowsInitialExpiry(p.ExpiresMicros) && p.Name != "" && printable(p.Name)
}

// CallerID returns the caller's id, which is the same for all logins of one name through one binding.
func (p *Pass) CallerID() string {
	const characters = 26 // With the prefix, this is the longest author that history keeps.
	sum := crypt.Sum([]byte(p.BindingID + p.Name))
	return LoginPrefix + strings.ToLower(base32.StdEncoding.EncodeToString(sum)[:characters])
}

// SpareEndorsements is how many signers of a pass may crash, and so get new store ids, without invalidating the pass.
const SpareEndorsements = 2

// Endorsement is the signature of a member's store on a pass or a renewal.
type Endorsement struct {
	Hint      [2]byte // the beginning of the store id, so that a verifier need not try the other stores
	Signature [ed25519.SignatureSize]byte
}

// NewEndorsement pairs a signature with the store that is said to have made it.
func NewEndorsement(store dsv.StoreID, signature []byte) Endorsement {
	e := Endorsement{Hint: [2]byte(store[:])}
	copy(e.Signature[:], signature)
	return e
}

// SignedPassBy reports whether the endorsement is the given store's signature of the [Pass.Bytes] of a pass.
func (e Endorsement) SignedPassBy(store dsv.StoreID, cluster string, pass []byte) bool {
	return e.SignedBy(store, proof.Pass, cluster, pass)
}

// SignedBy reports whether the endorsement is the given store's signature of a message under a label.
func (e Endorsement) SignedBy(store dsv.StoreID, label proof.Label, cluster string, message []byte) bool {
	if store == (dsv.StoreID{}) { // The zero id means no store, and anybody can forge a signature for it.
		return false
	}
	return e.Hint == [2]byte(store[:]) && proof.Verify(store[:], e.Signature[:], label, cluster, message)
}

func addEndorsements(b *cryptobyte.Builder, list []Endorsement) {
	b.AddUint8(uint8(len(list)))
	for _, e := range list {
		b.AddBytes(e.Hint[:])
		b.AddBytes(e.Signature[:])
	}
}

func readEndorsements(s *cryptobyte.String, list *[]Endorsement) bool {
	var count uint8
	if !s.ReadUint8(&count) {
		return false
	}
	for range count {
		var e Endorsement
		if !s.CopyBytes(e.Hint[:]) || !s.CopyBytes(e.Signature[:]) {
			return false
		}
		*list = append(*list, e)
	}
	return true
}

func addID(b *cryptobyte.Builder, id string) { b.AddBytes(crypt.Must(hex.DecodeString(id))) }

func readID(s *cryptobyte.String, id *string) bool {
	var raw []byte
	ok := s.ReadBytes(&raw, idBytes)
	*id = hex.EncodeToString(raw)
	return ok
}

func readExpiry(s *cryptobyte.String, expiresMicros *int64) bool {
	var raw uint64
	ok := s.ReadUint64(&raw)
	*expiresMicros = int64(raw)
	return ok && *expiresMicros > 0
}
