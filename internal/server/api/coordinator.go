package api

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/server/coordinator"
	"github.com/dsvault/dsv/internal/server/gatewayenv"
)

// Coordinator is what the API needs of a [coordinator.Gateway]. Each method that takes a session
// authorizes it again, ends by the context's deadline, and returns a *dsv.Error where the caller can do
// something about it.
//
// The API wipes the values that it passes in, and the values that it gets back.
type Coordinator interface {
	Authenticate(ctx context.Context, token dsv.Secret) (*coordinator.Session, error)

	Logins
	Mounts
	gatewayenv.Secrets
	Auditor

	Get(ctx context.Context, s *coordinator.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error)
	Head(ctx context.Context, s *coordinator.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error)
	History(ctx context.Context, s *coordinator.Session, p dsv.Path, o dsv.ReadOptions) (dsv.History, error)
	List(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, o dsv.ListOptions, selectors ...parse.Selector) (dsv.Names, error)
	Namespaces(ctx context.Context, s *coordinator.Session, o dsv.ListOptions) (dsv.Namespaces, error)
	Changes(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, prefix string,
		from *dsv.Position) (dsv.Changes, error)
	Watch(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, prefix string,
		from *dsv.Position, asOf time.Time) (dsv.Changes, error)
	WatchTree(ctx context.Context, s *coordinator.Session, below, cursor string) (dsv.TreeChanges, error)
	Shards(ctx context.Context, s *coordinator.Session, p dsv.Path) (dsv.Shards, error)
	Operation(ctx context.Context, s *coordinator.Session, id dsv.TxID) (dsv.Outcome, error)
	Status(ctx context.Context, s *coordinator.Session) (dsv.Status, error)

	NamespaceHistory(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, o dsv.HistoryOptions) (dsv.NamespaceHistory, error)
	PlanRollback(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, o dsv.RollbackOptions) (dsv.RollbackPlan, error)

	Entry(ctx context.Context, s *coordinator.Session, p dsv.Path, version uint64) (coordinator.Entry, error)
	WriteEntry(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, op dsv.Op, plain dsv.Secret,
		m coordinator.Meta) (_ dsv.Written, wasPlain bool, _ error)
	Entries(ctx context.Context, s *coordinator.Session, p dsv.Path) (dsv.Metadata, []coordinator.Entry, error)
	Metadata(ctx context.Context, s *coordinator.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Metadata, error)
	Limits(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, o dsv.ReadOptions) (dsv.NamespaceLimits, error)
	SetLimits(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, change dsv.LimitsChange,
		m coordinator.Meta) (dsv.NamespaceLimits, error)

	Reshare(ctx context.Context, m coordinator.Command, k dsv.KeeperSet) error
	Rotate(ctx context.Context, m coordinator.Command) error

	ListPolicy(ctx context.Context, s *coordinator.Session, after string) (page dsv.Policy, next string, err error)
	Who(ctx context.Context, s *coordinator.Session, p dsv.Path, after string) (page []dsv.Rights, next string, err error)
	Explain(ctx context.Context, s *coordinator.Session, p dsv.Path, who dsv.Subject) (dsv.Rights, error)
	SettingScope() (dsv.SettingScope, error)
	PutSetting(ctx context.Context, s dsv.Setting) (dsv.SettingApplied, error)
	ListTokens(ctx context.Context, s *coordinator.Session, q dsv.TokenQuery) (dsv.TokenPage, error)
	VerifyStore(ctx context.Context, s *coordinator.Session, reload uint64) (dsv.StoreReport, error)
}
