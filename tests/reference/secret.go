package reference

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

type secret struct {
	versions    []*version // number 1 first
	boundary    int64      // the latest beginning or end of an interval
	changed     int64      // place of the newest change
	destroyedTo uint64     // by a DESTROY of all
}

type version struct {
	*metapb.VersionRow
	intervals []*metapb.Interval
}

// secret returns an empty one if there is none.
func (m *Machine) secret(namespace, key string) *secret {
	if s := m.secrets[name{namespace, key}]; s != nil {
		return s
	}
	return new(secret)
}

func (s *secret) last() uint64 { return uint64(len(s.versions)) }

func (s *secret) newest() *version { return s.versions[s.last()-1] }

func (v *version) interval() *metapb.Interval { return v.intervals[len(v.intervals)-1] }

// live is the number of the version whose interval is open, 0 if none is.
func (s *secret) live() uint64 {
	if s.last() == 0 || s.newest().interval().ToUs != 0 {
		return 0
	}
	return s.last()
}

func (s *secret) destroyed(n uint64) bool { return n <= s.destroyedTo || s.versions[n-1].Destroyed }

// refuses returns why an operation cannot be done now, "" if it can.
func (s *secret) refuses(op *metapb.Op) dsv.Code {
	live := s.live() != 0
	switch k := op.Kind; {
	case live && (k == create || k == undelete):
		return dsv.CodeExists
	case !live && (k == update || k == remove), s.last() == 0 && (k == undelete || k == destroy),
		slices.ContainsFunc(op.Versions, func(n uint64) bool { return n == 0 || n > s.last() }):
		return dsv.CodeNotFound
	case op.KnownVersion != nil && (op.All && s.last() > *op.KnownVersion || !op.All && slices.Max(op.Versions) > *op.KnownVersion):
		return "overtaken"
	case k == undelete && s.destroyed(s.last()):
		return dsv.CodeDestroyed
	case k == undelete && len(s.newest().intervals) == 1000:
		return dsv.CodeTooManyUndeletes
	case op.IfVersion != nil && *op.IfVersion != s.live(), k == keep && (op.KeptVersion == 0 || op.KeptVersion > s.last()):
		return dsv.CodeVersionMismatch
	}
	return ""
}

// change does operation i of a transaction that commits.
func (m *Machine) change(p *metapb.Prepare, i int, holders []uint32) *metapb.OpResult {
	op := p.Ops[i]
	s := m.secret(p.Namespace, op.Key)
	r := &metapb.OpResult{Key: op.Key, Kind: op.Kind, Version: s.last()}
	if op.Kind == keep {
		r.Kind, r.Version, r.Unchanged = op.Asked, op.KeptVersion, true
		return r
	}
	m.secrets[name{p.Namespace, op.Key}], s.changed = s, m.head.Offset
	now, by := max(s.boundary+1, m.head.TUs), ""
	if m.config.Level >= 2 && len(p.Caller) <= 32 {
		by = p.Caller
	}
	end := func(by string) {
		if s.live() != 0 {
			iv := s.newest().interval()
			iv.ToUs, iv.DeletedBy, s.boundary, r.ValidToUs = now, by, now, now
		}
	}
	begin := func(by string) {
		v := s.newest()
		v.intervals = append(v.intervals, &metapb.Interval{FromUs: now, UndeletedBy: by})
		s.boundary, r.ValidFromUs, r.Version = now, now, s.last()
	}
	var destruction *metapb.Destruction
	if by != "" {
		destruction = &metapb.Destruction{By: by, AtUs: now, After: s.destroyedTo}
	}
	switch {
	case writesValue(op.Kind):
		end("")
		s.versions = append(s.versions, &version{VersionRow: &metapb.VersionRow{
			ShareSet: slices.Concat(p.Txid, two(i)), RequestedAtUs: p.RequestedAtUs, Author: p.Caller, PaddedSize: op.PaddedSize,
			Digests: op.Digests, CommittedOffset: m.head.Offset, ShareSetEUs: m.head.EUs, Holders: holders}})
		begin("")
		r.ValidToUs = 0 // only a DELETE or DESTROY tells it
	case op.Kind == remove:
		end(by)
	case op.Kind == undelete:
		begin(by)
	case op.All:
		end(by)
		if s.destroyedTo < s.last() {
			s.newest().DestructionOfAll = destruction
		}
		s.destroyedTo = s.last()
	default:
		for _, n := range op.Versions {
			if r.Version = n; n == s.live() {
				end(by)
			}
			if v := s.versions[n-1]; !s.destroyed(n) {
				v.Destroyed, v.Destruction, v.Digests, v.Holders = true, destruction, nil, nil
			}
		}
	}
	return r
}
