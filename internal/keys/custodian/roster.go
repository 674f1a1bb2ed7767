package custodian

import (
	"bytes"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// Roster is what one node knows of the members. The node keeps it outside its store, so that it can send it to
// custodians while it is sealed.
type Roster struct {
	Members []Member     `json:"members" yaml:"members"`
	Removed []dsv.NodeID `json:"removed,omitempty" yaml:"removed,omitempty"`
}

// Member has the addresses of a node. Custodians get only the API address.
type Member struct {
	ID     dsv.NodeID `json:"id" yaml:"id"`
	Peer   string     `json:"-" yaml:"peer"`
	Gossip string     `json:"-" yaml:"gossip"`
	API    string     `json:"api" yaml:"api"`
}

const rosterFileHeader = "# The members as this node last knew them, for dsvctl unseal and dsvctl doctor. The node rewrites this file.\n"

// ReadRoster reads what Save wrote.
func ReadRoster(path string) (*Roster, error) {
	var r Roster
	if err := readYAML(path, &r); err != nil {
		return nil, err
	}
	return &r, nil
}

// Save writes r to path, unless the file already has that content. For guard, see identity.WriteAtomicIf.
func (r *Roster) Save(path string, guard func() error) error {
	text := append([]byte(rosterFileHeader), crypt.Must(yaml.Marshal(r))...)
	old, _ := textfile.ReadBytes(path, textfile.MaxSize)
	if bytes.Equal(old, text) {
		return nil
	}
	return identity.WriteAtomicIf(path, text, 0o600, guard)
}

func (r *Roster) has(m Member) bool { return r != nil && slices.Contains(r.Members, m) }

func (r *Roster) removed(id dsv.NodeID) bool { return r != nil && slices.Contains(r.Removed, id) }
