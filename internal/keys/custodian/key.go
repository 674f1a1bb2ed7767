package custodian

import (
	"bytes"
	"cmp"
	"crypto/hpke"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// MaxCustodians is the most key custodians that a cluster can have.
const MaxCustodians = 16

var (
	kem  = hpke.MLKEM768X25519()
	kdf  = hpke.HKDFSHA256()
	aead = hpke.AES256GCM()
)

// keyText is a key that is encoded as text with a checksum: see the package comment.
type keyText []byte

func (k keyText) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, append(bytes.Clone(k), crypt.Sum(k)[:4]...)), nil
}

func (k *keyText) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.DecodeString(string(text))
	n := len(b) - 4
	if err == nil && n > 0 && bytes.Equal(crypt.Sum(b[:n])[:4], b[n:]) {
		*k = b[:n]
		return nil
	}
	return errors.New("a key is damaged: take it from another copy of the file")
}

// Custodian is the name and public key of one key custodian.
type Custodian struct {
	Name   string  `yaml:"name"` // 1 to 64 of [a-z0-9-]
	Public keyText `yaml:"key"`
}

// id returns the hash that identifies the custodian's key.
func (p Custodian) id() []byte { return crypt.Sum(p.Public) }

// SameKey reports whether p and q have the same public key.
func (p Custodian) SameKey(q Custodian) bool { return bytes.Equal(p.Public, q.Public) }

// Group is the key custodians of a cluster. Any Threshold of them can unseal a node together.
type Group struct {
	Threshold  int         `yaml:"need,omitempty"` // 0 in the file of a single custodian's public key
	Custodians []Custodian `yaml:"people"`
}

// String returns a summary that identifies the group, like "2 of 3, keys 1a2b3c4d5e6f7a8b". It does not depend on the
// custodians' names or order.
func (g Group) String() string {
	return summary(g.Threshold, lists.Map(g.Custodians, Custodian.id))
}

func summary(threshold int, ids [][]byte) string {
	slices.SortFunc(ids, bytes.Compare)
	return fmt.Sprintf("%d of %d, keys %x", threshold, len(ids), crypt.Sum(bytes.Join(ids, nil))[:8])
}

// Validate returns an error if the threshold is below two or above the number of custodians, if there are more than
// MaxCustodians, or if a name or key occurs twice.
func (g Group) Validate() error {
	if g.Threshold < 2 || g.Threshold > len(g.Custodians) || len(g.Custodians) > MaxCustodians {
		return dsv.Invalid("people", fmt.Sprintf("%d of %d: at least 2 must be needed, so that no one can unseal the nodes alone, and there can be %d key custodians",
			g.Threshold, len(g.Custodians), MaxCustodians))
	}
	seen := map[string]bool{}
	for _, p := range g.Custodians {
		if seen[p.Name] || seen[string(p.Public)] {
			return dsv.Invalid("people", p.Name+" is there twice, or has the key of another one")
		}
		seen[p.Name], seen[string(p.Public)] = true, true
	}
	return nil
}

// ReadGroup reads a file with the public keys of one custodian or of a whole group. A caller that expects a group must
// call Validate.
func ReadGroup(path string) (Group, error) {
	var g Group
	if err := readYAML(path, &g); err != nil {
		return g, err
	}
	for _, p := range g.Custodians {
		if _, err := dsv.ParseNodeID(p.Name); err != nil {
			return g, fmt.Errorf("%s: the name %q is not 1 to 64 characters of [a-z0-9-]", path, p.Name)
		}
		if !usableKey(p.Public) {
			return g, fmt.Errorf("%s: the key of %s is no public key", path, p.Name)
		}
	}
	if len(g.Custodians) == 0 {
		return g, fmt.Errorf("%s: it has no public key", path)
	}
	return g, nil
}

// Key is a custodian's private key file. If Cluster is set, the custodian needs nothing else to take part in an unseal.
type Key struct {
	Name    string   `yaml:"person"`
	Private keyText  `yaml:"key"` // secret
	Cluster *Cluster `yaml:"cluster,omitempty"`
	// Dial connects to the nodes. If it is nil, the real network is used. Simulations set it.
	Dial dial.Func `yaml:"-"`

	key    hpke.PrivateKey // nil after DropPrivate
	public keyText         // set by DropPrivate
}

// Cluster is what a custodian needs to reach and verify a cluster's nodes. Nothing in it is secret.
type Cluster struct {
	Name        string `yaml:"name"`
	ID          string `yaml:"id"`
	Fingerprint string `yaml:"fingerprint,omitempty"` // see meta.Fingerprints; ID serves as the fingerprint until an operator key is replaced
	Nodes       []Node `yaml:"nodes"`
	CA          string `yaml:"authority"` // the CA certificates that verify the nodes, as PEM
	// Partial says that Nodes leaves members out on purpose, so that Survey looks for no others.
	Partial bool `yaml:"partial,omitempty"`
}

// Node is a node and the host:port of its HTTP API.
type Node struct {
	ID  dsv.NodeID `yaml:"id"`
	API string     `yaml:"api"`
}

// NewKey generates a key for the named custodian.
func NewKey(name string) (*Key, error) {
	if _, err := dsv.ParseNodeID(name); err != nil {
		return nil, dsv.Invalid("name", fmt.Sprintf("%q is not 1 to 64 characters of [a-z0-9-]", name))
	}
	key := crypt.Must(kem.GenerateKey())
	return &Key{Name: name, Private: crypt.Must(key.Bytes()), key: key}, nil
}

// Custodian returns the name and the public half of the key.
func (k *Key) Custodian() Custodian {
	if k.key == nil {
		return Custodian{k.Name, k.public}
	}
	return Custodian{k.Name, k.key.PublicKey().Bytes()}
}

// Inquirer returns a key that can query the nodes as p, and decrypts no share.
func (p Custodian) Inquirer() *Key { return &Key{Name: p.Name, public: p.Public} }

// DropPrivate wipes the private half of k, and returns k. The key can still query the nodes, but decrypts no share.
func (k *Key) DropPrivate() *Key {
	k.public = k.Custodian().Public
	clear(k.Private)
	k.Private = nil
	k.key = nil
	return k
}

// ReadKey reads a custodian's private key file.
func ReadKey(path string) (*Key, error) {
	text, err := textfile.ReadAtMost(path, MaxFileSize)
	defer clear(text)
	if err != nil {
		return nil, err
	}
	return ParseKey(path, text)
}

// ParseKey is like ReadKey, but takes the file's content. Errors use source as the file's name.
func ParseKey(source string, text []byte) (k *Key, err error) {
	k = &Key{}
	if err := decodeYAML(source, text, k); err != nil {
		return nil, err
	}
	if k.key, err = kem.NewPrivateKey(k.Private); err != nil {
		return nil, fmt.Errorf("%s: it is not the file of a key custodian's private key", source)
	}
	return k, nil
}

// ReadCluster reads a file that has only the "cluster" section of a key file.
func ReadCluster(path string) (*Cluster, error) {
	var f struct {
		Cluster *Cluster `yaml:"cluster"`
	}
	err := readYAML(path, &f)
	if err == nil && f.Cluster == nil {
		err = fmt.Errorf("%s: it has no section named cluster", path)
	}
	return f.Cluster, err
}

// MaxFileSize is the size in bytes of the largest file that this package reads.
const MaxFileSize = 1 << 20

func readYAML(path string, into any) error {
	text, err := textfile.ReadAtMost(path, MaxFileSize)
	defer clear(text)
	if err != nil {
		return err
	}
	return decodeYAML(path, text, into)
}

func decodeYAML(source string, text []byte, into any) error {
	root, err := yamlfile.Document(text)
	if root == nil {
		return fmt.Errorf("%s: %w", source, cmp.Or(err, errors.New("it is empty")))
	}
	d := yamlfile.Decoder{SkipNull: true}
	err = d.Decode(root, into)
	if faults, ok := errors.AsType[yamlfile.Errors](err); ok { // The error's path is left out, since it can contain part of a key.
		err = fmt.Errorf("it is another kind of file: line %d %s", faults[0].Line, faults[0].Cause)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	return nil
}

const keyFileHeader = `# The private key of %s for the cluster %s. Together with other people it opens the
# cluster's nodes after everything was off:   dsvctl unseal THIS-FILE
# Keep it like a password, on no machine of the cluster, and try it once a year:
# dsvctl unseal THIS-FILE --check
`

// Encode returns the content of the file that ReadKey reads. The caller wipes it.
func (k *Key) Encode() []byte {
	cluster := "that has its public key"
	if k.Cluster != nil {
		cluster = k.Cluster.Name
	}
	text := crypt.Must(yaml.Marshal(k))
	defer clear(text)
	return append(fmt.Appendf(nil, keyFileHeader, k.Name, cluster), text...)
}

// GenerateKeyFiles generates a key and writes NAME.key and NAME.pub into the working directory. It never overwrites a file.
func GenerateKeyFiles(name string) error {
	k, err := NewKey(name)
	if err != nil {
		return err
	}
	private := k.Encode()
	defer clear(private)
	public := crypt.Must(yaml.Marshal(Group{Custodians: []Custodian{k.Custodian()}}))
	if err := identity.WriteNew(name+".key", private, 0o600); err != nil {
		return err
	}
	err = identity.WriteNew(name+".pub", public, 0o644)
	if err != nil {
		_ = os.Remove(name + ".key") // it would mislead beside the public half of another key
	}
	return err
}

// usableKeys caches the keys that usableKey has accepted. A node reads its files every few seconds, and the check is slow.
var usableKeys sync.Map

// usableKey reports whether a share can be encrypted to the public key.
func usableKey(public []byte) bool {
	if _, known := usableKeys.Load(string(public)); known {
		return true
	}
	to, err := kem.NewPublicKey(public)
	if err == nil {
		_, err = hpke.Seal(to, kdf, aead, nil, nil) // Some keys fail only here.
	}
	if err == nil {
		usableKeys.Store(string(public), true)
	}
	return err == nil
}
