package identity

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
)

// Role is what a process is: the middle of its SPIFFE ID.
type Role string

// The roles.
const (
	RoleNode     Role = "node"
	RoleKeeper   Role = "keeper"
	RoleOperator Role = "operator"
	RoleBroker   Role = "broker"
)

// Why a peer is refused. Errors of handshakes and of PeerID wrap one of these.
var (
	ErrNoCertificate = errors.New("identity: the peer showed no certificate")
	ErrNoID          = errors.New("identity: the certificate carries no single DSV SPIFFE ID")
	ErrUntrusted     = errors.New("identity: the certificate is not trusted")
	ErrWrongPeer     = errors.New("identity: the peer is another one than wanted")
	ErrNotAllowed    = errors.New("identity: the peer is not allowed here")
)

// ID is a SPIFFE ID of DSV. An ID that ParseID made is well-formed; the zero value matches nobody.
type ID struct {
	TrustDomain string
	Cluster     string // its name: clusters of one trust domain do not trust each other
	Role        Role
	Name        string
}

const clusterForm = `[a-z0-9-]{1,63}`

var (
	validCluster = regexp.MustCompile(`^` + clusterForm + `$`).MatchString
	idForm       = lazy.Regexp(`^spiffe://([a-z0-9._-]{1,255})/dsv/(` + clusterForm + `)/(node|keeper|operator|broker)/([a-z0-9-]{1,64})$`)
)

// ParseID reads the form that String writes, and nothing else. The error is of KindInvalid.
func ParseID(s string) (ID, error) {
	part := idForm().FindStringSubmatch(s)
	if part == nil {
		return ID{}, dsv.Invalid("spiffe id", "is not spiffe://TRUST-DOMAIN/dsv/CLUSTER/ROLE/NAME, with node, keeper, operator or broker as ROLE, "+
			"and 1 to 63 characters of [a-z0-9-] as CLUSTER and 1 to 64 as NAME")
	}
	return ID{part[1], part[2], Role(part[3]), part[4]}, nil
}

// String is the URI.
func (i ID) String() string { return i.url().String() }

// Peer returns the ID of another process of the same cluster.
func (i ID) Peer(role Role, name dsv.NodeID) ID {
	return ID{i.TrustDomain, i.Cluster, role, string(name)}
}

// NodeID returns the name as a dsv.NodeID, the type that identifies members and keepers.
func (i ID) NodeID() dsv.NodeID { return dsv.NodeID(i.Name) }

func (i ID) url() *url.URL {
	return &url.URL{Scheme: "spiffe", Host: i.TrustDomain, Path: "/dsv/" + i.Cluster + "/" + string(i.Role) + "/" + i.Name}
}

// certID is the one SPIFFE ID of a certificate. As the X.509-SVID standard
// asks, more than one URI makes a certificate no identity at all.
func certID(c *x509.Certificate) (ID, error) {
	if len(c.URIs) != 1 {
		return ID{}, fmt.Errorf("%w: it has %d URIs", ErrNoID, len(c.URIs))
	}
	id, err := ParseID(c.URIs[0].String())
	if err != nil {
		return ID{}, fmt.Errorf("%w: %w", ErrNoID, err)
	}
	return id, nil
}
