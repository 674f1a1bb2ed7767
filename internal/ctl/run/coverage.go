package run

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
)

const (
	// coverageInterval is how often --watch checks its rights while no secret changes.
	coverageInterval = time.Minute
	// coverageTimeout bounds that check, since it delays the handling of changes.
	coverageTimeout = 3 * time.Second
)

// coverage finds the secrets whose changes a watch leaves out.
// A node accepts a watch from a caller with a right to any key of the namespace, and silently omits the other keys.
type coverage struct {
	client  *client.Client
	secrets []dsv.Path

	readable  map[dsv.Path]bool // at any check so far; the other secrets lie in layers that give no value
	unwatched map[dsv.Path]bool // at the last check
}

func newCoverage(c *client.Client, secrets []dsv.Path) *coverage {
	return &coverage{client: c, secrets: secrets, readable: map[dsv.Path]bool{}, unwatched: map[dsv.Path]bool{}}
}

// check returns an error for the secrets that the watch has newly left out since the last check.
// It ignores an unreachable cluster, which the watch itself reports.
func (v *coverage) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, coverageTimeout)
	defer cancel()
	me, err := v.client.WhoAmI(ctx)
	if err != nil {
		return nil
	}
	rights := auth.CallerWith(me.Rules)
	var names []string
	for _, path := range v.secrets {
		verbs := rights.VerbsOn(path)
		v.readable[path] = v.readable[path] || verbs.Has(auth.Read)
		unwatched := v.readable[path] && !verbs.Has(auth.Watch)
		if unwatched && !v.unwatched[path] {
			names = append(names, path.String())
		}
		v.unwatched[path] = unwatched
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return dsv.E(dsv.KindDenied, dsv.CodeDenied, "--watch would miss changes to "+strings.Join(names, ", ")+": the token lacks the watch right there")
}
