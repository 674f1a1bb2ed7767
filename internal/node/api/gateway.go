package api

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
)

// Gateway has the parts of a [gateway.Gateway] as interfaces, so that a test can replace any of them. A handler uses
// the part that it needs. Each method that takes a session authorizes it again, returns by the context's deadline, and
// returns a *dsv.Error for any failure that the caller can act on.
//
// The API wipes the values that it passes in, and the values that it gets back.
//
// In a node, each interface is implemented by the type of the same name in package gateway: see [GatewayOf].
type Gateway struct {
	Auth     Authenticator
	Secrets  Secrets
	Watches  Watcher
	History  HistoryReader
	Mounts   MountTable
	Logins   Logins
	Access   AccessAdmin
	Audit    AuditReader
	Cluster  Cluster
	EndToEnd EndToEnd // may be nil without Config.EndToEnd
}

// GatewayOf returns the parts of g, for Config.State.
func GatewayOf(g *gateway.Gateway) *Gateway {
	return &Gateway{
		Auth:     g.Auth,
		Secrets:  g.Secrets,
		Watches:  g.Watches,
		History:  g.History,
		Mounts:   g.Mounts,
		Logins:   g.Logins,
		Access:   g.Access,
		Audit:    g.Audit,
		Cluster:  g.Cluster,
		EndToEnd: g.EndToEnd,
	}
}

// Authenticator turns a token into a session, and describes a token that it has refused.
type Authenticator interface {
	Authenticate(ctx context.Context, token dsv.Secret) (*gateway.Session, error)
	AuthenticateScraper(ctx context.Context, token dsv.Secret) (*gateway.Session, error)
	ExplainRefusal(token dsv.Secret) string
	RefusedCaller(token dsv.Secret) audit.Caller
}

// Secrets reads, lists and writes secrets and their metadata.
type Secrets interface {
	gatewayenv.Secrets // Read, Write and Batch

	Get(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error)
	Head(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error)
	History(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.History, error)
	List(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.ListOptions, selectors ...parse.Selector) (dsv.Names, error)
	Namespaces(ctx context.Context, s *gateway.Session, o dsv.ListOptions) (dsv.Namespaces, error)
	Lag(ns dsv.Namespace) time.Duration
	Shards(ctx context.Context, s *gateway.Session, p dsv.Path) (dsv.Shards, error)
	Operation(ctx context.Context, s *gateway.Session, id dsv.TxID) (dsv.Outcome, error)
	Entry(ctx context.Context, s *gateway.Session, p dsv.Path, version uint64) (gateway.Entry, error)
	WriteEntry(ctx context.Context, s *gateway.Session, ns dsv.Namespace, op dsv.Op, plain gateway.PlainForm,
		m gateway.Meta) (_ dsv.Written, wasPlain bool, _ error)
	Entries(ctx context.Context, s *gateway.Session, p dsv.Path) (dsv.Metadata, []gateway.Entry, error)
	Environment(ctx context.Context, s *gateway.Session, ns dsv.Namespace, withValues bool) (gateway.Environment, error)
	RefusesUnsafeReads(ns dsv.Namespace) bool
	Presence(ctx context.Context, s *gateway.Session, verbs auth.Verb, p dsv.Path) (gateway.Presence, error)
	Metadata(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Metadata, error)
	Limits(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.ReadOptions) (dsv.NamespaceLimits, error)
	SetLimits(ctx context.Context, s *gateway.Session, ns dsv.Namespace, change dsv.LimitsChange,
		m gateway.Meta) (dsv.NamespaceLimits, error)
}

// Watcher reports which secrets have changed.
type Watcher interface {
	Watch(ctx context.Context, s *gateway.Session, ns dsv.Namespace, prefix string,
		from *dsv.Position, asOf time.Time) (dsv.Changes, error)
	WatchTree(ctx context.Context, s *gateway.Session, below, cursor string) (dsv.TreeChanges, error)
}

// HistoryReader answers queries about the history of a whole namespace.
type HistoryReader interface {
	NamespaceHistory(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.HistoryOptions) (dsv.NamespaceHistory, error)
	PlanRollback(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.RollbackOptions) (dsv.RollbackPlan, error)
}

// MountTable manages the mounts of Vault's clients.
type MountTable interface {
	AppliedMount(ns dsv.Namespace) (dsv.Mount, error)
	MountOf(ctx context.Context, s *gateway.Session, ns dsv.Namespace) (dsv.Mount, error)
	Mounts(ctx context.Context, s *gateway.Session, below string, how dsv.Consistency) ([]dsv.Mount, error)
	FindUnmounted(ctx context.Context, s *gateway.Session, root dsv.Namespace) (string, error)
	EnableMount(ctx context.Context, s *gateway.Session, path dsv.Namespace, change dsv.MountChange,
		m gateway.Meta) (dsv.Mount, error)
	TuneMount(ctx context.Context, s *gateway.Session, path dsv.Namespace, change dsv.MountChange,
		m gateway.Meta) (dsv.Mount, error)
	DisableMount(ctx context.Context, s *gateway.Session, path dsv.Namespace, keepSecrets bool, m gateway.Meta) error
}

// Logins issues and revokes short-lived tokens. A login route has the guard Signed, since its credential is in
// the body.
type Logins interface {
	CreateChild(ctx context.Context, s *gateway.Session, q dsv.ChildRequest) (dsv.Login, error)
	CreateChildFromSpec(ctx context.Context, s *gateway.Session, q gateway.ChildSpec) (dsv.Login, error)
	LookupToken(ctx context.Context, s *gateway.Session, ref dsv.TokenRef) (gateway.Bearer, error)
	RevokeToken(ctx context.Context, s *gateway.Session, ref dsv.TokenRef) error
	Login(ctx context.Context, q dsv.LoginRequest) (dsv.Login, error)
	LoginAppRole(ctx context.Context, roleID string, secretID dsv.Secret, life auth.Lifetime) (dsv.Login, error)
	RevokeSelf(ctx context.Context, s *gateway.Session) error
	RenewToken(ctx context.Context, s *gateway.Session, text dsv.Secret, increment time.Duration) (gateway.Bearer, error)
}

// AccessAdmin lists, explains and changes tokens, roles, issuers and bindings.
type AccessAdmin interface {
	ListPolicy(ctx context.Context, s *gateway.Session, after string) (page dsv.Policy, next string, err error)
	WhoCanAccess(ctx context.Context, s *gateway.Session, p dsv.Path, after string) (page []dsv.Rights, next string, err error)
	Explain(ctx context.Context, s *gateway.Session, p dsv.Path, who dsv.Subject) (dsv.Rights, error)
	SettingScope() (dsv.SettingScope, error)
	PutSetting(ctx context.Context, s dsv.Setting) (dsv.SettingApplied, error)
	ListTokens(ctx context.Context, s *gateway.Session, q dsv.TokenQuery) (dsv.TokenPage, error)
	VerifyStore(ctx context.Context, s *gateway.Session, reload uint64) (dsv.StoreReport, error)
	HasIssuer(name string) bool
	HasBinding(issuer, name string) bool
	HasEndToEndIssuer(iss, audience string) (bool, error)
}

// AuditReader answers queries of the audit log.
type AuditReader interface {
	AuditEvents(ctx context.Context, s *gateway.Session, f dsv.AuditFilter, after string,
		limit int) (dsv.AuditEvents, error)
	AuditRecords(ctx context.Context, s *gateway.Session, f dsv.AuditFilter, after string,
		limit int) (dsv.AuditRecords, error)
	AuditReaders(ctx context.Context, s *gateway.Session, f dsv.AuditFilter) (dsv.AuditReaders, error)
	AuditReads(ctx context.Context, s *gateway.Session, f dsv.AuditFilter, by dsv.AuditGrouping) (dsv.AuditReads, error)
	AuditVerify(ctx context.Context, s *gateway.Session) (dsv.AuditChains, error)
}

// Cluster reports the status of the cluster, and carries out the commands that an admin sends to one node.
type Cluster interface {
	Reshare(ctx context.Context, m gateway.Command, k dsv.KeeperSet) error
	Rotate(ctx context.Context, m gateway.Command) error
	Status(ctx context.Context, s *gateway.Session) (dsv.Status, error)
}

// EndToEnd serves end-to-end clients.
type EndToEnd interface {
	Authenticate(ctx context.Context, d *gateway.EndToEndRequest, recorder *audit.Recorder) (*gateway.Session, error)
	Configs() ([][]byte, error)
	Holder(s *gateway.Session) gateway.Holder
	Login(d *gateway.EndToEndRequest, address string) (gateway.EndToEndLogin, error)
}
