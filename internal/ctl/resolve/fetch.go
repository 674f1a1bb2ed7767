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
	written := refs
	q.At, q.Consistency, q.Update = s.At, s.Consistency, s.Update
	q.Values = lists.Map(plan.Stores, func(st dotenv.Store) dsv.Op {
		return dsv.Op{Key: st.Key, Value: st.Value, IfVersion: s.previewed[st.Key]}
	})
	var got dsv.Env
	var err error
	for attempt := 1; ; attempt++ {
		if err := s.findVersions(ctx, c, note, written); err != nil {
			return dsv.Env{}, err
		}
		refs = lists.Map(written, s.withLayer)
		q.Text = dotenv.ReferencesOnly(refs)
		got, err = preflight.Env(ctx, c, note, cmp.Or(s.NS, refs[0].NS), q)
		if err != nil || len(q.Values) > 0 || len(got.References) != len(refs) || !s.isTorn(written, got.References) {
			break
		}
		for _, r := range got.References {
			r.Value.Wipe()
		}
		if attempt == MaxAttempts {
			return dsv.Env{}, ErrChanged
		}
	}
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
	got.Faults = append(got.Faults, s.checkDefaults(note, written, got)...)
	if len(got.Faults) > 0 {
		return got, s.Refuse(got.Faults)
	}
	if slices.ContainsFunc(got.References, func(r dsv.Reference) bool { return r.NotFinal }) {
		note(NotFinalWarning)
	}
	return got, nil
}

// findVersions decides which secret, and for a rotated one which version, each reference stands for.
func (s *Scope) findVersions(ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref) error {
	if err := s.findLayers(ctx, c, note, refs); err != nil {
		return err
	}
	if err := s.findRotated(ctx, c, note, refs); err != nil {
		return err
	}
	return s.checkLocated(refs)
}

// checkDefaults names the references that take their defaults. It returns a fault for each whose secret was lost
// otherwise than by a delete.
func (s *Scope) checkDefaults(note output.NoteFunc, refs []dotenv.Ref, got dsv.Env) (faults []dsv.Fault) {
	for i, answer := range got.References {
		r := refs[i]
		if answer.State != dsv.RefDefault && (len(got.Faults) > 0 || !s.lacksField(s.withLayer(r))) {
			continue
		}
		if loss := s.lossOf(r, answer); loss != "" {
			faults = append(faults, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeDestroyed, Detail: "does not take its default: " + loss})
			continue
		}
		ns := s.pathOf(r).NS
		r.NS = dsv.Namespace{}
		note("note: %s: %s does not exist in %s, so its default is used", s.describeLine(r.Line), r.ValueID(), ns)
	}
	return faults
}

// MaxAttempts bounds how often secrets are looked up again because they have changed before they were read.
const MaxAttempts = 20

// ErrChanged says that secrets have changed between their lookup and their read.
var ErrChanged = dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch,
	"others keep changing these secrets, so they cannot be read as of one moment: try again, or choose fewer")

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
