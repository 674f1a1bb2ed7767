package reference

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// This file follows docs/design/protocol-lifecycle.md.

const (
	hide, show             = metapb.OpKind_DELETE_VERSIONS, metapb.OpKind_UNDELETE_VERSIONS
	setMetadata, setLimits = metapb.OpKind_SET_METADATA, metapb.OpKind_SET_LIMITS
	bring, bringDestroyed  = metapb.OpKind_IMPORT, metapb.OpKind_IMPORT_DESTROYED
	purge                  = metapb.OpKind_PURGE
)

func is(op *metapb.Op, kinds ...metapb.OpKind) bool { return slices.Contains(kinds, op.Kind) }

func options(op *metapb.Op) *metapb.OpOptions { return cmp.Or(op.Options, new(metapb.OpOptions)) }

func extended(key string) bool { return len(key) > 128 || strings.Contains(key, "%") }

func ofLevel4(op *metapb.Op) bool { return op.Kind > keep || op.Options != nil || extended(op.Key) }

func usesLevel4(p *metapb.Prepare) bool {
	ns, _ := dsv.ParseNamespace(p.Namespace)
	return p.Inherited != nil || p.CallerName != "" || ns.Extended() || slices.ContainsFunc(p.Ops, ofLevel4) ||
		slices.ContainsFunc(p.Checks, func(c *metapb.Check) bool { return extended(c.Key) })
}

func ofLevel6(op *metapb.Op) bool {
	return hasDue(op) || options(op).IfPlain != nil || options(op).IfUnchangedSince != nil || syncs(op)
}

func ofLevel7(op *metapb.Op) bool {
	newCondition := options(op).IfUnchangedSince != nil && !is(op, remove, purge) && !syncs(op)
	exposes := options(op).Imported != nil && op.Options.Imported.Exposure != nil
	return newCondition || exposes || locks(op) || is(op, setLimits) && syncs(op)
}

func locks(op *metapb.Op) bool {
	return options(op).Metadata != nil && op.Options.Metadata.NoDestroy != nil
}

func hasDue(op *metapb.Op) bool { return options(op).DueUs != nil }

func optionsFit(op *metapb.Op) bool {
	o := options(op)
	adds := is(op, create, update, put, bring, bringDestroyed, amend)
	ok := (!o.IgnoreMissing || is(op, destroy, hide, show)) &&
		(!o.Json || adds || is(op, keep, renew)) &&
		(o.TtlS == 0 || is(op, create, update, put, undelete, show, renew)) &&
		(o.ExpiresUs == 0 || o.ExpiresUs > 0 && (adds || is(op, undelete, show, keep, renew))) &&
		(o.DueUs == nil || *o.DueUs >= 0 && (adds || is(op, keep, renew, setMetadata))) &&
		(o.IfPlain == nil || is(op, create, update, put)) &&
		(o.IfUnchangedSince == nil || !is(op, setLimits, setMount)) &&
		(!locks(op) || is(op, setLimits)) &&
		o.Imported.GetExposure() >= 0 && o.Imported.GetExposure() <= 2 &&
		(adds || is(op, renew) || (o.Metadata != nil) == is(op, setMetadata, setLimits)) &&
		(o.Imported != nil) == is(op, bring, bringDestroyed, amend)
	if ok && is(op, setLimits) {
		c := o.Metadata
		return op.IfVersion == nil && o.IfLastVersion == nil && c.IfRevision == nil && !c.IfExists && !c.ReplaceLabels && len(c.Labels) == 0
	}
	before := ""
	for i, l := range o.Metadata.GetLabels() {
		ok = ok && i < 64 && l.Name > before && len(l.Name) <= 128 && len(l.Value) <= 512 && !strings.ContainsFunc(l.Name+l.Value, unicode.IsControl)
		before = l.Name
	}
	if in := o.Imported; in != nil {
		ok = ok && len(in.Intervals) > 0 && (in.Destroyed == nil || is(op, bringDestroyed)) &&
			max(len(in.Written.GetBy()), len(in.Deleted.GetBy()), len(in.Destroyed.GetBy())) <= 128
		for i, iv := range in.Intervals {
			ok = ok && max(len(iv.DeletedBy), len(iv.UndeletedBy)) <= 128 &&
				(iv.ToUs != 0 || i == len(in.Intervals)-1 && in.Last && in.Deleted == nil && is(op, bring, amend))
		}
	}
	return ok
}

// changed returns limits after a change, nil if none is left.
func changed(old *metapb.Limits, c *metapb.MetadataChange) *metapb.Limits {
	l := proto.CloneOf(cmp.Or(old, new(metapb.Limits)))
	if c.MaxVersions != nil {
		l.MaxVersions = *c.MaxVersions
	}
	if c.TtlS != nil {
		l.TtlS = *c.TtlS
	}
	if c.CasRequired != nil {
		l.CasRequired = *c.CasRequired
	}
	if c.NoDestroy != nil {
		l.NoDestroy = c.NoDestroy
	}
	if !l.GetNoDestroy() {
		l.NoDestroy = nil
	}
	l.SyncMark = nil
	if proto.Size(l) == 0 {
		return nil
	}
	return l
}

func denied(old *metapb.Limits, c *metapb.MetadataChange) bool {
	return !c.MayDestroy && (changed(old, c).GetMaxVersions() != old.GetMaxVersions() || changed(old, c).GetNoDestroy() != old.GetNoDestroy())
}

// setLimits decides the transaction of a SET_LIMITS.
func (m *Machine) setLimits(p *metapb.Prepare, o *metapb.TxRow) *metapb.TxRow {
	c := p.Ops[0].Options.Metadata
	if denied(m.limits[p.Namespace], c) {
		o.Code, o.FailedOp = string(dsv.CodeDenied), 1
		return o
	}
	old := m.limits[p.Namespace]
	if syncs(p.Ops[0]) && old != nil && old.SyncMark == nil && (old.MaxVersions > 0 || old.TtlS > 0 || old.CasRequired) {
		o.Code, o.FailedOp = string(dsv.CodeExists), 1
		return o
	}
	now := changed(old, c)
	m.limits[p.Namespace] = now
	hasLimits := now != nil && (now.MaxVersions > 0 || now.TtlS > 0 || now.CasRequired || now.GetNoDestroy())
	if syncs(p.Ops[0]) && hasLimits {
		now.SyncMark = &p.Ops[0].Options.SyncMark
	} else if hasLimits && old != nil && c.MaxVersions == nil && c.TtlS == nil && c.CasRequired == nil {
		now.SyncMark = old.SyncMark
	}
	m.setInherits(p)
	o.State, o.Results = metapb.TxState_COMMITTED, []*metapb.OpResult{{Kind: setLimits}}
	return o
}

// metadata is what a purge removes of a secret.
type metadata struct {
	labels    map[string]string
	limits    *metapb.Limits
	revision  uint64
	firstSet  int64
	trimmedTo uint64
	importing bool
}

func (d metadata) labelsAfter(c *metapb.MetadataChange) map[string]string {
	labels := map[string]string{}
	if !c.ReplaceLabels {
		maps.Copy(labels, d.labels)
	}
	for _, l := range c.Labels {
		labels[l.Name] = l.Value
	}
	maps.DeleteFunc(labels, func(_, value string) bool { return value == "" })
	return labels
}

// expiry is that of a version which an operation writes or undeletes at now.
func (s *secret) expiry(p *metapb.Prepare, op *metapb.Op, now, old int64) int64 {
	var ends []int64
	if at := options(op).ExpiresUs; at != 0 {
		ends = append(ends, max(at, now+1))
	}
	for _, ttl := range []uint32{options(op).TtlS, s.limits.GetTtlS(), p.Inherited.GetTtlS()} {
		if ttl != 0 {
			ends = append(ends, now+int64(ttl)*second)
		}
	}
	switch {
	case len(ends) > 0:
		return slices.Min(ends)
	case old > now:
		return old
	}
	return 0
}

// bring adds v, which has all but its past, as an imported version at the log's time t.
func (s *secret) bring(p *metapb.Prepare, op *metapb.Op, v *version, t int64) {
	in := op.Options.Imported
	within := func(at, earliest int64) int64 { return max(min(at, t), earliest, 1) }
	if s.count() == 0 {
		s.boundary = 0
	}
	for _, given := range in.Intervals {
		iv := &metapb.Interval{FromUs: within(given.FromUs, s.boundary), UndeletedBy: given.UndeletedBy}
		if given.ToUs != 0 {
			iv.ToUs, iv.DeletedBy = within(given.ToUs, iv.FromUs), given.DeletedBy
		}
		s.boundary = max(iv.FromUs, iv.ToUs)
		v.intervals = append(v.intervals, iv)
	}
	began := v.intervals[0].FromUs
	if s.live() != 0 {
		s.newest().interval().ToUs = min(began, cmp.Or(s.expires(), began))
	}
	v.Imported = &metapb.Stamp{By: p.Caller, AtUs: t}
	v.Author, v.RequestedAtUs = in.Written.GetBy(), within(cmp.Or(in.Written.GetAtUs(), in.Intervals[0].FromUs), 0)
	if op.Options.ExpiresUs != 0 {
		v.ExpiresUs = max(op.Options.ExpiresUs, v.interval().FromUs)
	}
	if in.Deleted != nil {
		v.Deleted = &metapb.Stamp{By: in.Deleted.By, AtUs: within(in.Deleted.AtUs, began)}
	}
	if in.Destroyed != nil {
		v.Destruction = &metapb.Destruction{By: in.Destroyed.By, AtUs: within(in.Destroyed.AtUs, began)}
	}
	if is(op, bringDestroyed) {
		v.Destroyed, v.Holders = true, nil
	}
	for range in.Skipped {
		row := &metapb.VersionRow{ShareSet: slices.Concat(p.Txid, two(0xffff)), Destroyed: true, CommittedOffset: v.CommittedOffset, Imported: v.Imported}
		s.versions = append(s.versions, &version{row, []*metapb.Interval{{FromUs: began, ToUs: began}}})
	}
	s.versions, s.importing = append(s.versions, v), !in.Last
}
