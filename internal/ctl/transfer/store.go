package transfer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// Target is where secrets are stored.
type Target struct {
	Client     *client.Client
	Namespace  string // the names of Secrets are relative to it
	CopiedFrom string // the namespace of this cluster below which they had these names; "" if they come from outside
	Update     bool   // a secret that exists with another value gets a new version
	Selects    bool   // the command has flags to exclude secrets, which errors suggest first
	Note       output.NoteFunc

	// These are for a copy from an environment, which has layers and may be in another cluster.
	Source  *client.Client    // nil for Client
	Origins map[string]string // for each name, the layer that takes the place of CopiedFrom
}

// Plan is a transfer in which the cluster has found no fault.
type Plan struct {
	Rows []dsv.Reference // for each secret, whether it is new, changed or the same

	target   Target
	requests []*planRequest
}

// planRequest is one request of a plan.
type planRequest struct {
	dsv.EnvRequest
	ns      dsv.Namespace
	size    int
	labeled int

	firstRow  int      // its place in Plan.Rows
	relabeled []dsv.Op // the labels that are set before the values
}

// Check does a dry run for all secrets, so that a fault leaves nothing half done.
// from is the name of their source in errors.
func (t Target) Check(ctx context.Context, from string, all Secrets, attrs map[string]Attributes) (*Plan, error) {
	check, err := newTargetCheck(ctx, t.Client)
	if err != nil {
		return nil, err
	}
	if t.Source != nil && t.Source != t.Client {
		if check.source, err = preflight.FetchProtection(ctx, t.Source); err != nil {
			return nil, err
		}
	}
	attrs, err = t.restartTTLs(ctx, attrs)
	if err != nil {
		return nil, err
	}
	var parts []*planRequest
	var writes []pendingWrite
	open := map[dsv.Namespace]*planRequest{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		a, err := t.pendingWriteOf(name)
		if err != nil {
			return nil, err
		}
		if err := check.validate(a); err != nil { // Even the dry run would show the values to a gateway.
			return nil, err
		}
		writes = append(writes, a)
		p := a.to
		q := open[p.NS]
		with := attrs[name]
		if renewer := with.Labels.Get(dsv.RenewedByLabel); renewer != "" && t.CopiedFrom != "" {
			// The program that renews the original knows nothing of the copy, whose due date must be announced like any other.
			t.Note("WARNING: %s renews only the original, so the value in %s may stop working", renewer, p)
			with.Labels = withoutLabels(with.Labels, dsv.RenewedByLabel, attachment.RotationRecordLabel)
		}
		if t.CopiedFrom != "" { // The owner of the source must not decide what programs at the target load, or where its values go.
			with.Labels = withoutLabels(with.Labels, dotenv.AllowLoaderLabel, secretfile.KubernetesNamespace)
		}
		op := storeOp(t.Note, p, all[name], with)
		hasRoom := q != nil && len(q.Values) < dsv.MaxBatchOps && q.labeled < dsv.MaxLabeledOps &&
			q.size+op.Value.Len() <= dsv.MaxBatchBytes
		if !hasRoom {
			q = &planRequest{EnvRequest: dsv.EnvRequest{Update: t.Update, Answer: dsv.AnswerNothing}, ns: p.NS}
			open[p.NS], parts = q, append(parts, q)
		}
		q.Text, q.size = append(q.Text, "_=enc("+p.Key.String()+")\n"...), q.size+all[name].Len()
		q.Values = append(q.Values, op)
		if op.Metadata != nil {
			q.labeled++
		}
	}
	var rows []dsv.Reference
	vacated := map[dsv.Path]string{}
	var faults []dsv.Fault
	count := t.Note.Counter("checked", len(all))
	answers, err := fanout.Map(ctx, fanout.Batches, parts, func(ctx context.Context, q *planRequest) (dsv.Env, error) {
		try := q.EnvRequest
		try.DryRun = true
		try.Text = slices.Clone(try.Text)
		for _, v := range q.Values { // A read of version 1 shows whether the secret has ever existed.
			try.Text = append(try.Text, "_=secret("+q.ns.String()+":"+v.Key.String()+"@1)\n"...)
		}
		got, err := preflight.Env(ctx, t.Client, t.Note, q.ns, try)
		if err != nil || len(got.References) != 2*len(q.Values) {
			return got, cmp.Or(err, error(resolve.ErrOtherFile))
		}
		count(len(q.Values))
		return got, nil
	})
	if err != nil {
		return nil, err
	}
	for n, q := range parts {
		got := answers[n]
		q.firstRow = len(rows)
		for i, v := range q.Values {
			r, first := got.References[i], dsv.Code(got.References[len(q.Values)+i].State)
			r.Reference = dsv.Path{NS: q.ns, Key: v.Key}.String()
			vacated[dsv.Path{NS: q.ns, Key: v.Key}] = migrate.Vacated(r.Gone, r.MovedTo)
			f := dsv.Fault{Name: r.Reference, Code: dsv.CodeExists}
			switch {
			case first == dsv.CodeDenied || dsv.Code(r.State) == dsv.CodeDenied:
				f.Code, f.Detail = dsv.CodeDenied, "needs the read and create rights, or update if it exists"
			case dsv.Code(r.State) == dsv.CodeExists:
				f.Detail = "exists already, with another value: " + t.Advice("gives it a new version")
			case r.State == dsv.RefNew && first != dsv.CodeNotFound && !t.Update:
				f.Detail = "was deleted: " + t.Advice("makes it again")
			}
			if rows = append(rows, r); f.Detail != "" {
				faults = append(faults, f)
			}
		}
	}
	if len(faults) > 0 {
		return nil, dotenv.Refusal(from, faults)
	}
	for i, a := range writes {
		writes[i].vacated = vacated[a.to]
	}
	check.warn(t.Note, writes)
	return &Plan{Rows: rows, target: t, requests: joinLabeled(parts, rows)}, nil
}

// Advice suggests flags for a secret that already exists. update describes what --update would do with it.
func (t Target) Advice(update string) string {
	if t.Selects {
		return "--missing, --only or --except leaves it alone; --update " + update
	}
	return "--update " + update
}

func (t Target) pendingWriteOf(name string) (pendingWrite, error) {
	to, err := ResolveName(t.Namespace, name)
	if err != nil || t.CopiedFrom == "" {
		return pendingWrite{to: to}, err
	}
	from, err := ResolveName(strings.Trim(cmp.Or(t.Origins[name], t.CopiedFrom), "/"), name)
	return pendingWrite{from: from.NS, to: to}, err
}

func withoutLabels(labels dsv.Labels, names ...string) dsv.Labels {
	rest := labels.Map()
	for _, name := range names {
		delete(rest, name)
	}
	labels, _ = dsv.LabelsOf(rest) // A subset of valid labels is valid.
	return labels
}

// Store stores the secrets, 256 at a time.
// A secret that already has its value is skipped, so an interrupted run can be repeated.
func (p *Plan) Store(ctx context.Context) error {
	t := p.target
	count := t.Note.Counter("stored", len(p.Rows))
	var done atomic.Int64
	// A failure lets the requests under way end, so that their outcome is known.
	size := func(n int) (ops, bytes int) { return len(p.requests[n].Values), p.requests[n].size }
	err := fanout.Writes(ctx, len(p.requests), size, func(_ context.Context, n int) error {
		q := p.requests[n]
		stored, err := q.store(ctx, t)
		if err != nil {
			return err
		}
		for i := range min(len(q.Values), len(stored.References)) {
			p.Rows[q.firstRow+i].Version = stored.References[i].Version
		}
		done.Add(int64(len(q.Values)))
		count(len(q.Values))
		return nil
	})
	if err != nil {
		t.Note("%d of %d were done before this error. Run the same command again to continue", done.Load(), len(p.Rows))
		return err
	}
	resolve.ReportStored(t.Note, p.Rows, cmp.Or(t.Namespace, "/"))
	p.reportKeptExpiries()
	return nil
}

// storeOp returns the operation that stores a value with its attributes. Like a rollback, it drops a past expiry.
func storeOp(note output.NoteFunc, p dsv.Path, value dsv.Secret, with Attributes) dsv.Op {
	op := with.Apply(dsv.Op{Key: p.Key, Value: value})
	if !with.Expires.IsZero() && !with.Expires.After(time.Now()) {
		op.Expires = dsv.Time{}
		note("WARNING: the value for %s expired at %s, and the copy does not inherit that expiry", p, output.FormatTime(with.Expires))
	}
	if !with.Labels.IsZero() {
		op.Metadata = &dsv.MetadataChange{Labels: with.Labels}
	}
	return op
}
