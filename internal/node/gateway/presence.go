package gateway

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// Presence is what decides how a request for a secret is served. The caller may have no right to see it.
type Presence struct {
	Exists   bool // the secret has a version, live or not, or metadata
	Labels   dsv.Labels
	Revision uint64 // as in dsv.Metadata
}

// Presence looks a secret up in the newest state, for a caller who is about to use verbs on it.
func (sec *Secrets) Presence(ctx context.Context, s *Session, verbs auth.Verb, path dsv.Path) (out Presence, _ error) {
	if err := s.Authorize(OnSecret(verbs, path)); err != nil {
		return out, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	consistency := dsv.Index // Holders confirm a state only to readers, and a write needs the log anyway.
	if verbs == auth.Read || verbs == auth.History {
		consistency = dsv.Strict
	}
	p := sec.partitions.PartitionOf(path.NS)
	fresh, err := sec.waitFresh(ctx, p, consistency, nil)
	if err != nil {
		return out, err
	}
	lookup := func(tx store.Txn) (match, error) {
		row, _, err := meta.LookupSecret(tx, p, path)
		out = Presence{Exists: meta.Exists(row), Revision: row.GetRevision()}
		if err == nil && row.GetLabeled() {
			out.Labels, err = meta.LookupLabels(tx, p, path)
		}
		return match{}, err
	}
	_, err = sec.read(ctx, &query{path: path, session: s, verb: verbs, fresh: fresh, lookup: lookup})
	return out, err
}
