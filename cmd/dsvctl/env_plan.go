package main

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
)

// plan finds the plaintext of every enc() in e: what was handed in, the file
// itself, the environment where that was asked for, a prompt on a terminal.
func (a *app) plan(ctx context.Context, e *envFile, s *sources, values map[string]dsv.Secret) (dotenv.Plan, error) {
	plan, faults := e.file.Template(values, s.literal)
	if len(faults) > 0 {
		return plan, faulty(e.name, faults)
	}
	if len(plan.Missing) > 0 {
		missing := plan.Missing
		plan.Wipe()
		for _, r := range missing {
			v, ok, err := a.ask(ctx, s, r)
			if err != nil {
				return dotenv.Plan{}, err
			}
			if !ok {
				faults = append(faults, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeInvalid, Detail: "has no plaintext: give --value " + r.Key.String() + "=@FILE"})
				continue
			}
			values[r.Key.String()] = v
		}
		if len(faults) > 0 {
			return dotenv.Plan{}, faulty(e.name, faults)
		}
		if plan, faults = e.file.Template(values, s.literal); len(faults) > 0 {
			return plan, faulty(e.name, faults)
		}
	}
	for _, name := range plan.Requoted {
		a.note("note: %s will be rendered with other quotes than it had", name)
	}
	return plan, a.fits(e, plan)
}

// ask asks the environment and the terminal for one plaintext.
func (a *app) ask(ctx context.Context, s *sources, r dotenv.Ref) (dsv.Secret, bool, error) {
	if s.fromEnv {
		if v := a.getenv(r.Key.String()); v != "" {
			return dsv.SecretOf([]byte(v)), true, nil
		}
	}
	if !terminal(a.stdin) {
		return dsv.Secret{}, false, nil
	}
	v, err := a.prompt(ctx, r.Key.String(), "--value "+r.Key.String()+"=@FILE")
	return v, err == nil, err
}

// fits refuses a plan that no batch takes, and one that stores an empty value
// without --allow-empty, or a value under itself as its name, before anything is asked.
func (a *app) fits(e *envFile, plan dotenv.Plan) error {
	total := 0
	var faults []dsv.Fault
	for _, st := range plan.Stores {
		total += st.Value.Len()
		if st.Value.Len() == 0 && !a.allowEmpty {
			faults = append(faults, dsv.Fault{Line: st.Line, Name: st.Key.String(), Code: dsv.CodeInvalid, Detail: "has an empty value: give --allow-empty if that is meant"})
		}
		if name := st.Key.String(); bytes.Equal(st.Value.Reveal(), []byte(name)) && !slices.ContainsFunc(e.file.Assignments(), func(x dotenv.Assignment) bool { return x.Name == name }) {
			faults = append(faults, dsv.Fault{Line: st.Line, Code: dsv.CodeInvalid, Detail: "has the value itself in enc(), where it would stay readable: enc() takes a name, like enc(PASSWORD)"})
		}
	}
	if len(faults) > 0 {
		return faulty(e.name, faults)
	}
	if len(plan.Stores) > dsv.MaxBatchOps || total > dsv.MaxBatchBytes {
		return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, e.name+" stores more than 256 secrets or 4 MiB: split it")
	}
	return nil
}

// mayStore returns a fault for each name to store that is taken. A secret that already has the same
// value is dropped from the plan: an interrupted run or a colleague with the same file has stored it.
// A caller who may not read the names learns of a conflict from the batch.
func (a *app) mayStore(ctx context.Context, c *client.Client, e *envFile, plan *dotenv.Plan) ([]dsv.Fault, error) {
	const free, same, taken = 0, 1, 2
	states := make([]int, len(plan.Stores))
	err := each(len(plan.Stores), func(i int) error {
		found, err := c.Get(ctx, dsv.Path{NS: e.ns, Key: plan.Stores[i].Key}, nil)
		defer found.Value.Wipe()
		switch {
		case err == nil && bytes.Equal(found.Value.Reveal(), plan.Stores[i].Value.Reveal()):
			states[i] = same
		case err == nil:
			states[i] = taken
		case !settled(err):
			return err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var left []dotenv.Store
	var faults []dsv.Fault
	for i, st := range plan.Stores {
		switch states[i] {
		case free:
			left = append(left, st)
		case taken:
			faults = append(faults, *e.exists(st))
		}
	}
	if n := len(plan.Stores) - len(left); n > 0 && len(faults) == 0 {
		a.note("%s had this value in %s already", some(n, "secret"), e.ns)
	}
	plan.Stores = left
	return faults, nil
}

func (e *envFile) exists(st dotenv.Store) *dsv.Fault {
	key := st.Key.String()
	return &dsv.Fault{Line: st.Line, Name: "enc(" + key + ")", Code: dsv.CodeExists, Detail: "exists already in " + e.ns.String() +
		": to keep its value, write secret(" + key + ") here; to change it to this one, do so too and run dsvctl secret update -n " + e.ns.String() + " " + key +
		"; if it is another secret, take another name or namespace"}
}

// store makes all secrets of the plan, or none, at one point in the order.
func (a *app) store(ctx context.Context, c *client.Client, e *envFile, plan dotenv.Plan) error {
	if len(plan.Stores) == 0 {
		return nil
	}
	ops := make([]dsv.Op, len(plan.Stores))
	for i, st := range plan.Stores {
		ops[i] = dsv.Op{Kind: dsv.OpCreate, Key: st.Key, Value: st.Value}
	}
	_, err := c.Batch(ctx, e.ns, ops, nil)
	if got := dsv.AsError(err); err != nil && got.Kind == dsv.KindUnknownOutcome && got.Operation != "" {
		err = a.settle(ctx, c, got)
	}
	if err == nil {
		a.note("stored %s in %s", some(len(ops), "secret"), e.ns)
		return nil
	}
	got := dsv.AsError(err)
	if got.Index < 1 || got.Index > len(plan.Stores) {
		return err
	}
	st := plan.Stores[got.Index-1]
	if got.Code == dsv.CodeExists {
		return faulty(e.name, []dsv.Fault{*e.exists(st)})
	}
	return faulty(e.name, []dsv.Fault{{Line: st.Line, Name: "enc(" + st.Key.String() + ")", Code: got.Code, Detail: got.Detail}})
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
	tick := time.NewTicker(time.Second / 2)
	defer tick.Stop()
	for {
		switch o, err := c.Operation(ctx, id); {
		case err == nil && o.State == dsv.Committed:
			return nil
		case err == nil && o.State != dsv.Pending:
			return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "the write was not made ("+o.State+"): try again")
		}
		select {
		case <-ctx.Done():
			return unknown
		case <-tick.C:
		}
	}
}
