package gateway

// This file writes the gateway's audit records. The API's pipeline adds one for each request that these do not fully
// describe.

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// verbOperations names what a caller is about to do by the verbs that it needs.
var verbOperations = map[auth.Verb]dsv.AuditOp{
	auth.Read:                 dsv.AuditRead,
	auth.History:              dsv.AuditMetadata,
	auth.List:                 dsv.AuditList,
	auth.Watch:                dsv.AuditWatch,
	auth.Create:               dsv.AuditCreate,
	auth.Update:               dsv.AuditUpdate,
	auth.Read | auth.Update:   dsv.AuditUpdate,
	auth.Create | auth.Update: dsv.AuditPut,
	auth.Delete:               dsv.AuditDelete,
	auth.Undelete:             dsv.AuditUndelete,
	auth.Destroy:              dsv.AuditDestroy,
	auth.Import:               dsv.AuditImport,
	auth.Audit:                dsv.AuditQuery,
}

// auditAccess writes an audit record for a denial. For an allowed access it only annotates the request, since the
// outcome is still open.
func (s *Session) auditAccess(a Access, denial error) {
	e := audit.Entry{Operation: verbOperations[a.Verbs], Path: a.target()}
	if a.isSearch() && s.Recorder != nil {
		e.Path = knownPrefix(s.db, s.partitions, e.Path)
	}
	if denial == nil {
		s.Recorder.Annotate(e)
		return
	}
	if e.Operation == "" {
		e.Operation = dsv.AuditRequest
		e.Detail = "verbs: " + a.Verbs.String()
	}
	e.Outcome = dsv.CodeDenied
	s.Recorder.Record(e)
}

// auditFetch writes an audit record with the outcome of the last request for shards, if there was one.
func (r *quorumRead) auditFetch(err error) {
	if r.request.Set.IsZero() {
		return
	}
	e := fetchEntry(state.ShardRef{Path: r.q.path, Version: r.request.Version, Set: r.request.Set}, r.q.compare, err)
	if r.request.Set != r.match.shareSet() {
		e.Outcome = dsv.AuditSuperseded
	}
	r.session.Recorder.Record(e)
}

// fetchEntry returns the audit record for the fetch of a version's shards. compare is as in query.
func fetchEntry(ref state.ShardRef, compare *comparison, err error) audit.Entry {
	e := audit.Entry{Operation: dsv.AuditRead, Outcome: audit.OutcomeOf(err), Path: ref.Path, Set: ref.Set, Version: ref.Version}
	if compare != nil {
		e.Operation = dsv.AuditCompare
	}
	return e
}

// kindOperations names the operations of the log. All others change labels, limits or mounts.
var kindOperations = map[metapb.OpKind]dsv.AuditOp{
	metapb.OpKind_CREATE:            dsv.AuditCreate,
	metapb.OpKind_UPDATE:            dsv.AuditUpdate,
	metapb.OpKind_PUT:               dsv.AuditPut,
	metapb.OpKind_DELETE:            dsv.AuditDelete,
	metapb.OpKind_DELETE_VERSIONS:   dsv.AuditDelete,
	metapb.OpKind_UNDELETE:          dsv.AuditUndelete,
	metapb.OpKind_UNDELETE_VERSIONS: dsv.AuditUndelete,
	metapb.OpKind_DESTROY:           dsv.AuditDestroy,
	metapb.OpKind_PURGE:             dsv.AuditPurge,
	metapb.OpKind_IMPORT:            dsv.AuditImport,
	metapb.OpKind_IMPORT_AMEND:      dsv.AuditImport,
	metapb.OpKind_IMPORT_DESTROYED:  dsv.AuditImport,
}

// auditWrites writes an audit record for each operation of a transaction.
func (s *Session) auditWrites(req *txn.Request, written []dsv.Written, err error) {
	for i, op := range req.Ops {
		e := audit.Entry{
			Operation: cmp.Or(kindOperations[op.Kind], dsv.AuditConfigure),
			Outcome:   audit.OutcomeOf(err),
			Path:      dsv.Path{NS: req.NS, Key: op.Key},
		}
		limits := op.Options.GetMetadata()
		switch mount := op.Options.GetMount(); {
		case mount.GetDisabled():
			e.Path.NS = pathOfMount(mount)
			e.Detail = "mount disabled"
		case mount != nil:
			e.Path.NS = pathOfMount(mount)
			e.Detail = fmt.Sprint("mount of KV version ", mount.GetVersion())
		case limits.GetInherits().GetRemoved():
			e.Detail = "no longer an environment"
		case limits.GetInherits() != nil:
			e.Detail = "inherits " + cmp.Or(strings.Join(limits.GetInherits().GetLayers(), ","), "nothing")
		case limits.GetNoDestroy():
			e.Detail = "no-destroy set"
		case limits != nil && limits.NoDestroy != nil:
			e.Detail = "no-destroy lifted"
		case op.Options.GetMovedTo() != nil: // Whoever audits this name may have no right to the new one.
			e.Detail = "moved"
		case op.All:
			e.Detail = "all versions"
		case len(op.Versions) > 0:
			e.Detail = fmt.Sprint("versions ", op.Versions)
		case i < len(written) && written[i].Unchanged && op.GivesDatesOrMetadata():
			e.Detail = "renewed"
		case i < len(written) && written[i].Unchanged:
			e.Detail = "unchanged"
		}
		if i < len(written) {
			e.Version = written[i].Version
		}
		s.Recorder.Record(e)
	}
}

// auditSetting annotates the request's audit record with a signed setting. Anybody can send a setting, so its author
// and contents are included only once this node has verified them and sent it to the log.
func (a *AccessAdmin) auditSetting(ctx context.Context, set *metapb.Setting, err error) {
	e := audit.Entry{Operation: dsv.AuditAdmin, Detail: "setting"}
	if err == nil || dsv.KindOf(err) == dsv.KindUnknownOutcome {
		e.Caller = authorOf(a.db, set.Author)
		e.Detail = control.Summary(set)
		e.Change = control.ChangeName(set)
	}
	audit.RecorderFrom(ctx).Annotate(e)
}

// authorizeAndAuditCommand authorizes a command, and annotates the request's audit record with it.
func (c *Cluster) authorizeAndAuditCommand(ctx context.Context, m Command, name string) error {
	e := audit.Entry{Operation: dsv.AuditAdmin, Detail: name}
	err := c.authorizeCommand(m)
	if err == nil {
		e.Caller = authorOf(c.db, m.Author)
	}
	audit.RecorderFrom(ctx).Annotate(e)
	return err
}

func authorOf(db *replica.Database, id string) audit.Caller {
	author := audit.AuthorCaller(id)
	token, _ := replica.Read(db, func(tx store.Txn) (*metapb.Token, error) { return control.Token(tx, id) })
	author.Name = token.GetName() // Without it, the id is enough.
	return author
}

// RefusedCaller returns the caller to name in the audit log for a token that Authenticate has refused. It returns the
// zero Caller unless the token is genuine, since anybody can present somebody else's id. The audit records of refused
// callers have a separate budget, so that a revoked child cannot use up its parent's.
func (au *Authenticator) RefusedCaller(token dsv.Secret) audit.Caller {
	signer, err := auth.ParseSigner(au.member.ClusterID, token.Reveal())
	if err != nil {
		return audit.Caller{}
	}
	return au.refusedSigner(signer)
}

// refusedSigner is RefusedCaller for a caller who has the signer's key.
func (au *Authenticator) refusedSigner(signer *auth.Signer) audit.Caller {
	if chain := signer.Chain; chain != nil && chain.Pass != nil {
		if !au.loginService.WasIssued(signer, nil) {
			return audit.Caller{}
		}
		return audit.Caller{ID: chain.CallerID(), Name: chain.LoginName(), Account: "binding:" + chain.RootID(), Refused: true}
	}
	root, _ := replica.Read(au.db, func(tx store.Txn) (*metapb.Token, error) { return control.Token(tx, signer.ID) })
	if !au.loginService.WasIssued(signer, auth.TokenKey(root)) {
		return audit.Caller{}
	}
	caller := audit.NamedCaller("token", signer.ID)
	caller.Name = root.GetName()
	caller.Refused = true
	return caller
}

// auditLogin annotates the request's audit record with a login. For a refusal it includes only the reason's code and
// the name of the claim, since the error's text may quote the JWT.
func auditLogin(ctx context.Context, method string, l dsv.Login, err error, groups ...string) {
	e := audit.Entry{
		Operation: dsv.AuditLogin,
		Caller:    audit.Caller{ID: l.Caller, Name: l.Name, Replica: l.Replica},
		Detail:    strings.TrimSuffix(cmp.Or(l.Issuer, method)+"/"+l.Binding, "/"),
	}
	switch {
	case err == nil && l.Binding != "":
		e.Caller.Account = "binding:" + e.Detail
		paths := lists.Map(l.Bindings, func(name string) string { return auth.BindingPath(l.Issuer, name) })
		e.Detail = strings.Join(append(paths, groups...), audit.AdmissionSeparator)
	case err == nil:
		e.Caller.Account = l.Caller
	case len(dsv.AsError(err).Faults) > 0:
		reason := dsv.AsError(err).Faults[0]
		e.Detail += strings.TrimSpace(": " + string(reason.Code) + " " + reason.Name)
	}
	audit.RecorderFrom(ctx).Annotate(e)
}

func (s *Session) auditRevocation(chain *auth.Chain) {
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditRequest, Detail: "revoke " + chain.Accessor().String() + " of " + chain.CallerID()})
}
