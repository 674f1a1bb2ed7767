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

// Gateway has the parts of a [gateway.Gateway]. A handler uses the part that it needs. Each method that takes a session
// authorizes it again, returns by the context's deadline, and returns a *dsv.Error for any failure that the caller can
// act on.
//
// The API wipes the values that it passes in, and the values that it gets back.
//
// Auth and Secrets are interfaces, so that tests can play a node that checks no rights, and watch the wiping of values.
type Gateway struct {
	Auth     Authenticator
	Secrets  Secrets
	Watches  *gateway.Watcher
	History  *gateway.HistoryReader
	Mounts   *gateway.MountTable
	Logins   *gateway.Logins
	Access   *gateway.AccessAdmin
	Audit    *gateway.AuditReader
	Cluster  *gateway.Cluster
	EndToEnd *gateway.EndToEnd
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
	gatewayenv.Secrets // Read, Inheritance, Write and Batch

	Get(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error)
	Head(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error)
	History(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.History, error)
	List(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.ListOptions, selectors ...parse.Selector) (dsv.Names, error)
	ListTree(ctx context.Context, s *gateway.Session, o dsv.TreeOptions, selectors ...parse.Selector) (dsv.Names, error)
	Erase(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.EraseOptions, m gateway.Meta) (dsv.Erased, error)
	Namespaces(ctx context.Context, s *gateway.Session, o dsv.ListOptions) (dsv.Namespaces, error)
	Lag(ns dsv.Namespace) time.Duration
	Shards(ctx context.Context, s *gateway.Session, p dsv.Path) (dsv.Shards, error)
	Operation(ctx context.Context, s *gateway.Session, id dsv.TxID) (dsv.Outcome, error)
	Entry(ctx context.Context, s *gateway.Session, p dsv.Path, version uint64) (gateway.Entry, error)
	WriteEntry(ctx context.Context, s *gateway.Session, ns dsv.Namespace, op dsv.Op, plain gateway.PlainForm,
		m gateway.Meta) (_ dsv.Written, wasPlain bool, _ error)
	Entries(ctx context.Context, s *gateway.Session, p dsv.Path) (dsv.Metadata, []gateway.Entry, error)
	Environment(ctx context.Context, s *gateway.Session, ns dsv.Namespace, withValues bool) (gateway.Environment, error)
	ReadLayers(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.EnvironmentOptions, withValues bool) (dsv.Environment, error)
	SetInherits(ctx context.Context, s *gateway.Session, ns dsv.Namespace, r dsv.InheritsRequest, m gateway.Meta) (dsv.InheritsResult, error)
	Environments(ctx context.Context, s *gateway.Session, o dsv.EnvironmentsOptions) (dsv.Environments, error)
	Effect(ctx context.Context, s *gateway.Session, ns dsv.Namespace, change dsv.PlannedChange) (dsv.Effect, error)
	RefusesUnsafeReads(ns dsv.Namespace) bool
	Presence(ctx context.Context, s *gateway.Session, verbs auth.Verb, p dsv.Path) (gateway.Presence, error)
	Metadata(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Metadata, error)
	Limits(ctx context.Context, s *gateway.Session, ns dsv.Namespace, o dsv.ReadOptions) (dsv.NamespaceLimits, error)
	SetLimits(ctx context.Context, s *gateway.Session, ns dsv.Namespace, change dsv.LimitsChange,
		m gateway.Meta) (dsv.NamespaceLimits, error)
}
