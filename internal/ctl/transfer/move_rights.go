package transfer

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Every move needs these verbs on the old and on the new name.
const (
	sourceVerbs = auth.Read | auth.History | auth.Destroy
	targetVerbs = auth.Read | auth.History | auth.Import
)

// verbsToReceive returns the verbs that the new name of a secret with this history needs.
func verbsToReceive(h migrate.History) auth.Verb {
	verbs := targetVerbs
	if h.Limits.MaxVersions != 0 || h.Labels.Get(dotenv.AllowLoaderLabel) != "" {
		verbs |= auth.Destroy
	}
	if len(h.Versions) == 0 {
		verbs |= auth.Update
	}
	return verbs
}

// missingRights returns a fault for each old and new name on which the caller lacks a verb, so that one grant is enough.
func (m *Move) missingRights(ctx context.Context, secrets []*MovedSecret) (faults []dsv.Fault) {
	isRefused := false
	for _, s := range secrets {
		isRefused = isRefused || requireVerbs(m.Rights, sourceVerbs, s.From) != nil || requireVerbs(m.Rights, targetVerbs, s.Path) != nil
	}
	if !isRefused { // inspect names the verbs that only some secrets need.
		return nil
	}
	for _, s := range secrets {
		verbs := targetVerbs
		if requireVerbs(m.Rights, auth.History, s.From) == nil {
			if h, err := s.Source.History(ctx, s.Name); err == nil && h.Origin != nil {
				verbs = verbsToReceive(h)
			}
		}
		for _, fault := range []*dsv.Fault{requireVerbs(m.Rights, sourceVerbs, s.From), requireVerbs(m.Rights, verbs, s.Path)} {
			if fault != nil {
				faults = append(faults, *fault)
			}
		}
	}
	return faults
}

// withRightsOnNamespaces adds all that the move needs to the refusal of a caller who may not list its secrets.
func (m *Move) withRightsOnNamespaces(refused error) error {
	e := *dsv.AsError(refused)
	e.Detail += fmt.Sprintf(". The whole move needs %s on %s, and %s on %s", sourceVerbs|auth.List, m.From.NS, targetVerbs, m.To.NS)
	return &e
}
