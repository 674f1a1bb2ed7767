package resolve

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Fetch makes the one request of a template: it stores plan and reads what q asks for. Afterwards Lookup finds the values.
func (s *Scope) Fetch(
	ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref, plan dotenv.Plan, q dsv.EnvRequest,
) (dsv.Env, error) {
	if len(refs) == 0 {
		return dsv.Env{}, nil
	}
	if err := dotenv.CheckLimits(refs); err != nil {
		return dsv.Env{}, err
	}
	if err := s.findLayers(ctx, c, note, refs); err != nil {
		return dsv.Env{}, err
	}
	if err := s.findRotated(ctx, c, note, refs); err != nil {
		return dsv.Env{}, err
	}
	refs = lists.Map(refs, s.withLayer)
	q.Text, q.At, q.Consistency, q.Update = dotenv.ReferencesOnly(refs), s.At, s.Consistency, s.Update
	q.Values = lists.Map(plan.Stores, func(st dotenv.Store) dsv.Op {
		return dsv.Op{Key: st.Key, Value: st.Value, IfVersion: s.previewed[st.Key]}
	})
	got, err := preflight.Env(ctx, c, note, cmp.Or(s.NS, refs[0].NS), q)
	switch failed := dsv.AsError(err); {
	case err == nil && len(got.References) != len(refs):
		return dsv.Env{}, ErrOtherFile
	case err == nil:
	case failed.Kind == dsv.KindUnknownOutcome && failed.Operation != "" && len(plan.Stores) > 0 && !q.DryRun:
		return got, awaitOutcome(ctx, c, note, failed)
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
			s.known[refs[i].In(s.NS, s.At).ID()] = r.Value
		}
	}
	if q.Answer == dsv.AnswerValues {
		got.Faults = append(got.Faults, dotenv.SelectFields(refs, s.NS, s.At, s.known)...)
	}
	for i, answer := range got.References {
		if r := refs[i]; answer.State == dsv.RefDefault || len(got.Faults) == 0 && s.lacksField(r) {
			ns := cmp.Or(r.NS, s.NS)
			r.NS = dsv.Namespace{}
			if !s.At.IsZero() {
				if err := CheckNoneLost(Override{Path: dsv.Path{NS: ns, Key: r.Key}, Gone: answer.Gone, MovedTo: answer.MovedTo}); err != nil {
					return got, err
				}
			}
			why := ""
			if answer.Gone != "" {
				why = " (it " + answer.Gone.Phrase(answer.MovedTo) + ")"
			}
			note("note: %s: %s does not exist in %s%s, so its default is used", s.describeLine(r.Line), r.ValueID(), ns, why)
		}
	}
	if len(got.Faults) > 0 {
		return got, s.Refuse(got.Faults)
	}
	if slices.ContainsFunc(got.References, func(r dsv.Reference) bool { return r.NotFinal }) {
		note(NotFinalWarning)
	}
	return got, nil
}

// ErrOtherFile says that an answer does not have one row for each reference that was asked for.
var ErrOtherFile = dsv.E(dsv.KindInternal, dsv.CodeInternal, "the node has answered for another file")

// NotFinalWarning is the warning for a value that was read as of an instant for which the result may still change.
const NotFinalWarning = "warning: the Kafka log has not reached the requested time, or its clock is wrong (see dsvctl status), " +
	"so this may not be the value at that time"

// ReportStored prints how many of the enc() values were new, changed or unchanged.
func ReportStored(note output.NoteFunc, refs []dsv.Reference, where string) {
	for _, state := range [][2]string{{dsv.RefSame, "%s had this value in %s already"}, {dsv.RefNew, "stored %s in %s"}, {dsv.RefChanged, "updated %s in %s"}} {
		names := map[string]bool{}
		for _, r := range refs {
			if r.State == state[0] {
				names[r.Reference] = true
			}
		}
		if len(names) > 0 {
			note(state[1], output.Pluralize(len(names), "secret"), where)
		}
	}
}

// outcomeTimeout bounds the wait for the outcome of a write.
// Every operation is decided within 10 s plus its lifetime of 10 s.
const outcomeTimeout = 25 * time.Second

// awaitOutcome waits for the outcome of a write that has timed out, because a file must be rewritten if its secrets
// were stored. It returns the error unknown if the outcome stays unknown.
func awaitOutcome(ctx context.Context, c *client.Client, note output.NoteFunc, unknown *dsv.Error) error {
	id, err := dsv.ParseTxID(unknown.Operation)
	if err != nil {
		return unknown
	}
	note("the outcome is not known yet; asking for operation %s", id)
	ctx, cancel := context.WithTimeout(ctx, outcomeTimeout)
	defer cancel()
	for {
		switch o, err := c.Operation(ctx, id); {
		case err == nil && o.State == dsv.Committed:
			note("the secrets are stored")
			return nil
		case err == nil && o.State != dsv.Pending:
			return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "the write was not made ("+o.State+"): try again")
		}
		if !sleep.For(ctx, time.Second/2) {
			return unknown
		}
	}
}
