package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/sleep"
)

// resolve makes the one request of a file: it stores plan and reads what q asks for. The node gets
// the references alone. Afterwards e.lookup finds the values.
func (a *app) resolve(ctx context.Context, c *client.Client, e *envFile, plan dotenv.Plan, q dsv.EnvRequest) (dsv.Env, error) {
	return a.fetch(ctx, c, &e.scope, e.file.References(), plan, q)
}

// fetch is resolve for the references of any template.
func (a *app) fetch(ctx context.Context, c *client.Client, e *scope, refs []dotenv.Ref, plan dotenv.Plan, q dsv.EnvRequest) (dsv.Env, error) {
	if len(refs) == 0 {
		return dsv.Env{}, nil
	}
	if err := dotenv.CheckLimits(refs); err != nil {
		return dsv.Env{}, err
	}
	if err := a.findHomes(ctx, c, e, refs); err != nil {
		return dsv.Env{}, err
	}
	refs = lists.Map(refs, e.placed)
	q.Text, q.At, q.Consistency, q.Update = dotenv.Names(refs), e.at, a.how, a.update
	q.Values = lists.Map(plan.Stores, func(st dotenv.Store) dsv.Op { return dsv.Op{Key: st.Key, Value: st.Value} })
	got, err := c.Env(ctx, cmp.Or(e.ns, refs[0].NS), q, nil)
	switch failed := dsv.AsError(err); {
	case err == nil && len(got.References) != len(refs):
		return dsv.Env{}, errOtherFile
	case err == nil:
	case failed.Kind == dsv.KindUnknownOutcome && failed.Operation != "" && len(plan.Stores) > 0 && !q.DryRun:
		return got, a.settle(ctx, c, failed)
	case len(failed.Faults) == 0:
		return got, err
	default:
		got.Faults = failed.Faults
	}
	for i, f := range got.Faults {
		if f.Code == dsv.CodeExists {
			got.Faults[i].Detail += ": to keep its value, write secret() in place of enc(); to change it to this one, give --update"
		}
	}
	for i, r := range got.References {
		if got.References[i].Reference = refs[i].String(); r.Value.Reveal() != nil {
			e.known[refs[i].In(e.ns, e.at).ID()] = r.Value
		}
	}
	if q.Answer == dsv.AnswerValues {
		got.Faults = append(got.Faults, dotenv.SelectFields(refs, e.ns, e.at, e.known)...)
	}
	for i, answer := range got.References {
		if r := refs[i]; answer.State == dsv.RefDefault || len(got.Faults) == 0 && e.lacksField(r) {
			ns := cmp.Or(r.NS, e.ns)
			r.NS = dsv.Namespace{}
			a.note("note: line %d: %s does not exist in %s, so its default counts", r.Line, r.ValueID(), ns)
		}
	}
	if len(got.Faults) > 0 {
		return got, e.refuse(got.Faults)
	}
	if slices.ContainsFunc(got.References, func(r dsv.Reference) bool { return r.NotFinal }) {
		a.note(notFinal)
	}
	return got, nil
}

var errOtherFile = dsv.E(dsv.KindInternal, dsv.CodeInternal, "the node has answered for another file")

const notFinal = "warning: the log's time has not passed the instant asked for, or its clock is wrong (see dsvctl status): this may not be the value of that instant"

// store makes all secrets of the plan, or none, at one point in the order.
func (a *app) store(ctx context.Context, c *client.Client, e *envFile, plan dotenv.Plan) error {
	got, err := a.resolve(ctx, c, e, plan, dsv.EnvRequest{Answer: dsv.AnswerNothing})
	if err == nil {
		a.tellStored(got.References, e.ns.String())
	}
	return err
}

// tellStored counts what became of the enc()s.
func (a *app) tellStored(refs []dsv.Reference, where string) {
	for _, state := range [][2]string{{dsv.RefSame, "%s had this value in %s already"}, {dsv.RefNew, "stored %s in %s"}, {dsv.RefChanged, "updated %s in %s"}} {
		names := map[string]bool{}
		for _, r := range refs {
			if r.State == state[0] {
				names[r.Reference] = true
			}
		}
		if len(names) > 0 {
			a.note(state[1], output.Some(len(names), "secret"), where)
		}
	}
}

// settleTime bounds the wait for the outcome of a write: within 10 s and its
// life of 10 s every operation is settled.
const settleTime = 25 * time.Second

// settle waits for the outcome of a write that was not known in time: a file
// must not stay as it was where its secrets were stored. It returns unknown
// where the outcome stays so.
func (a *app) settle(ctx context.Context, c *client.Client, unknown *dsv.Error) error {
	id, err := dsv.ParseTxID(unknown.Operation)
	if err != nil {
		return unknown
	}
	a.note("the outcome is not known yet; asking for operation %s", id)
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	for {
		switch o, err := c.Operation(ctx, id); {
		case err == nil && o.State == dsv.Committed:
			a.note("the secrets are stored")
			return nil
		case err == nil && o.State != dsv.Pending:
			return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "the write was not made ("+o.State+"): try again")
		}
		if !sleep.For(ctx, time.Second/2) {
			return unknown
		}
	}
}
