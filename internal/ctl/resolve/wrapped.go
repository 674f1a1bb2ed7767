package resolve

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// CheckWrapped refuses the references that have a [dotenv.WrappedFault]. got is what [Scope.Fetch] has returned for refs.
func (s *Scope) CheckWrapped(ctx context.Context, c *client.Client, refs []dotenv.Ref, got dsv.Env) error {
	var faults []dsv.Fault
	for i, answer := range got.References {
		r := refs[i]
		isWhole := r.Kind == dotenv.Secret && r.Field == "" && answer.State == dsv.RefFound
		if !isWhole || answer.Version == 0 || !dotenv.LooksWrapped(s.known[s.withLayer(r).In(s.NS, s.At).ID()]) {
			continue
		}
		// The answer for a template does not say whether a value is marked as JSON.
		found, err := c.Get(ctx, s.pathOf(r), &dsv.ReadOptions{Version: answer.Version, Consistency: s.Consistency})
		if err != nil {
			return err
		}
		if fault, isWrapped := dotenv.WrappedFault(found); isWrapped {
			fault.Line = r.Line
			faults = append(faults, fault)
		}
		found.Value.Wipe()
	}
	if len(faults) > 0 {
		return s.Refuse(faults)
	}
	return nil
}
