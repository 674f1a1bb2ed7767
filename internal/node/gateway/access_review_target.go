package gateway

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// checkTarget refuses a target that has never had a secret, since the review of a misspelt name would pass for a good
// one. It does so only for a caller who could find that out in the audit log or in a list.
func (r *AuditReader) checkTarget(s *Session, q dsv.ReviewQuery, environments map[dsv.Namespace]*metapb.Inheritance) error {
	target, err := auth.ParseTarget(q.Target)
	if err != nil || strings.Trim(q.Target, "/") == "" {
		return err
	}
	tree, err := auth.ParsePrefix(target.Root())
	if err != nil || !s.Can(OnWholeTree(auth.Audit, tree)) && !s.Can(OnWholeTree(auth.List, tree)) {
		return err
	}
	targets := []auth.Target{target}
	for _, layer := range q.Layers {
		targets = append(targets, target.MovedTo(layer))
	}
	for ns := range environments {
		if target.Reaches(ns) { // Any layer that it has ever had may have given it secrets.
			return nil
		}
	}
	for _, t := range targets {
		if had, err := replica.Read(r.db, func(tx store.Txn) (bool, error) { return r.hadSecret(tx, t) }); had || err != nil {
			return err
		}
	}
	return dsv.Invalid("target", "has never had a secret: check its spelling")
}

// hadSecret reports whether the one secret of a target has ever existed, or else any secret in its namespaces.
func (r *AuditReader) hadSecret(tx store.Txn, t auth.Target) (bool, error) {
	namespace, key, _ := strings.Cut(t.String(), ":")
	if path, err := dsv.ParsePath(namespace, key); err == nil {
		_, had, err := meta.LookupSecret(tx, r.partitions.PartitionOf(path.NS), path)
		return had, err
	}
	for p := range dsv.Partition(r.partitions.Count()) {
		ns, err := meta.NextNamespace(tx, p, t.Root(), "")
		for err == nil && !ns.IsZero() && !t.Reaches(ns) {
			ns, err = meta.NextNamespace(tx, p, t.Root(), ns.String())
		}
		if err != nil || !ns.IsZero() {
			return err == nil, err
		}
	}
	return false, nil
}
