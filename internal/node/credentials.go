package node

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/driver"
)

// credentials are the certificates and keys with which a node proves who it is. The fields never change; an
// identity renews its certificate itself.
type credentials struct {
	id    *identity.Identity   // toward nodes and keepers; nil with Environment.Insecure
	apiID *identity.Identity   // toward clients; often the same as id
	ids   []*identity.Identity // id, apiID and those for an external Kafka and a database, without duplicates or nil

	database driver.Config

	logKey    dsv.Secret
	gossipKey dsv.Secret
	memberKey dsv.Secret
}

// loadCredentials reads the certificates and keys that cfg names, unless env supplies them. It also returns the
// configuration of a Kafka client that uses them. The error lists every fault.
func loadCredentials(cfg config.Config, env Environment) (*credentials, commitlog.Config, error) {
	c := &credentials{}
	var idErr, apiErr error
	if !env.Insecure {
		c.id = env.Identity
		if c.id == nil {
			c.id, idErr = identity.Load(cfg.Identity)
		}
		c.apiID = c.id
		if cfg.APIIdentity != cfg.Identity {
			c.apiID, apiErr = identity.LoadPublic(cfg.APIIdentity)
		}
	}

	var logErr, gossipErr, memberErr error
	c.logKey, logErr = keyOrFile(env.LogKey, cfg.Keys.Log)
	c.gossipKey, gossipErr = keyOrFile(env.GossipKey, cfg.Keys.Gossip)
	c.memberKey, memberErr = keyOrFile(env.MemberKey, cfg.Keys.Member)

	var mismatchErr error
	if c.id != nil && cfg.IdentityMismatch(c.id.ID()) != "" {
		mismatchErr = dsv.Invalid("identity.cert", cfg.IdentityMismatch(c.id.ID()))
	}
	kafka, kafkaID, kafkaErr := cfg.LogClient(c.id)
	database, databaseID, databaseErr := cfg.StoreClient()
	c.database = database
	if err := errors.Join(idErr, apiErr, logErr, gossipErr, mismatchErr, kafkaErr, memberErr, databaseErr); err != nil {
		return nil, commitlog.Config{}, err
	}

	c.ids = slices.Compact([]*identity.Identity{c.id, c.apiID, kafkaID, databaseID})
	c.ids = slices.DeleteFunc(c.ids, func(id *identity.Identity) bool { return id == nil })
	return c, kafka, nil
}

// keyOrFile returns given, or the key in the file at path if given is empty.
func keyOrFile(given dsv.Secret, path string) (dsv.Secret, error) {
	if given.Len() > 0 {
		return given, nil
	}
	return identity.ReadKeyFile(path)
}

// apiTLS returns the TLS configuration of the API port. A client of the unseal or recovery protocol must see a
// certificate that names this node. It gets the API's certificate if that one does, and otherwise the node's own.
// An end-to-end client sees the member key.
func (c *credentials) apiTLS(cfg config.Config) *tls.Config {
	forClients := c.apiID.HTTPServerTLS()
	forOldClients := allowTLS12(forClients)
	forOperators := c.id.HTTPServerTLS()
	if cfg.IdentityMismatch(c.apiID.ID()) == "" {
		forOperators = c.apiID.HTTPServerTLS()
	}
	forOperators.NextProtos = []string{custodian.Protocol, recovery.Protocol}
	isForOperators := func(protocol string) bool { return slices.Contains(forOperators.NextProtos, protocol) }
	forEndToEnd := e2e.ServerTLS(ed25519.NewKeyFromSeed(c.memberKey.Reveal()))
	forClients.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.ContainsFunc(hello.SupportedProtos, isForOperators) {
			return forOperators, nil
		}
		if slices.Contains(hello.SupportedProtos, e2e.Protocol) {
			return forEndToEnd, nil
		}
		if !cfg.API.RequireTLS13 && !slices.Contains(hello.SupportedVersions, tls.VersionTLS13) {
			return forOldClients, nil
		}
		return nil, nil
	}
	return forClients
}

// allowTLS12 returns a copy of a server's configuration that accepts TLS 1.2 with forward secrecy and AEAD ciphers. It
// disables session resumption, because in TLS 1.2 a ticket key also decrypts recorded traffic.
func allowTLS12(server *tls.Config) *tls.Config {
	server = server.Clone()
	server.MinVersion = tls.VersionTLS12
	server.SessionTicketsDisabled = true
	server.CipherSuites = []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
		tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	}
	return server
}

// keeperTLS returns the TLS configuration for a connection to the named keeper.
func (c *credentials) keeperTLS(keeper dsv.NodeID) *tls.Config {
	return c.id.ForRootKeys().ClientTLS(c.id.ID().Peer(identity.RoleKeeper, keeper))
}

// peerTLS returns the TLS configuration for a connection to the named node.
func (c *credentials) peerTLS(node dsv.NodeID) *tls.Config {
	return c.id.ClientTLS(c.id.ID().Peer(identity.RoleNode, node))
}
