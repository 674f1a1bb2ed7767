package envplan

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Changes returns "added", "changed" or "removed" for each name that differs.
func Changes(was, now map[string]dsv.Secret) map[string]string {
	changes := map[string]string{}
	for name := range was {
		changes[name] = "removed"
	}
	for name, v := range now {
		if before, had := was[name]; !had {
			changes[name] = "added"
		} else if changes[name] = "changed"; before.Equal(v) {
			delete(changes, name)
		}
	}
	return changes
}

// Values returns the variables of a file.
// It leaves out a variable whose secret does not exist if mayMiss allows that, and returns the faults of those.
func Values(
	ctx context.Context, c *client.Client, note output.NoteFunc, e *resolve.File, mayMiss func(dsv.Fault) bool,
) (map[string]dsv.Secret, []dsv.Fault, error) {
	if err := e.CheckStored(); err != nil {
		return nil, nil, err
	}
	got, err := e.Resolve(ctx, c, note, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerValues, DryRun: true})
	if err != nil && (got.Faults == nil || slices.ContainsFunc(got.Faults, func(f dsv.Fault) bool { return f.Code != dsv.CodeNotFound || !mayMiss(f) })) {
		return nil, nil, err
	}
	absent := rand.Text() // stands for a secret that did not exist
	file := e.Parsed.WithVariables(func(r dotenv.Ref) (dsv.Secret, bool) {
		if v, ok := e.Lookup(r); ok {
			if r.AsFile && bytes.IndexByte(v.Reveal(), 0) >= 0 { // A file may hold what no variable can.
				v = dsv.SecretOf(hex.AppendEncode(nil, v.Reveal()))
			}
			return v, true
		}
		return dsv.SecretOf([]byte(absent)), true
	}, func(string) (string, bool) { return "", false })
	variables, faults := file.Variables()
	if len(faults) > 0 {
		return nil, nil, e.Refuse(faults)
	}
	values := map[string]dsv.Secret{}
	for _, v := range variables {
		if !bytes.Contains(v.Value.Reveal(), []byte(absent)) {
			values[v.Name] = v.Value
		}
	}
	return values, got.Faults, nil
}
