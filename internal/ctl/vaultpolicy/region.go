package vaultpolicy

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
)

// region is the secrets of one rule.
type region struct {
	base   auth.Glob
	except []auth.Glob
}

func (r region) String() string {
	text := r.base.String()
	for _, e := range r.except {
		text += " except " + e.String()
	}
	return text
}

// excludes reports whether one exception has all of g.
func (r region) excludes(g auth.Glob) bool {
	return slices.ContainsFunc(r.except, func(e auth.Glob) bool { return e.Contains(g) })
}

// subtract takes g out of the region. The exceptions stay sorted, and none contains another.
func (r *region) subtract(g auth.Glob) {
	if _, overlaps := r.base.Overlap(g); !overlaps || r.excludes(g) {
		return
	}
	r.except = append(slices.DeleteFunc(r.except, g.Contains), g)
	slices.SortFunc(r.except, func(a, b auth.Glob) int { return cmp.Compare(a.String(), b.String()) })
}

// regions is the union of its elements.
type regions []region

// maxCoverDepth bounds how many regions in a row may make up for each other's exceptions in covers.
const maxCoverDepth = 3

// covers reports whether rs has every secret of r. If it cannot decide, it returns false.
func (rs regions) covers(r region) bool { return rs.coversPart(r, r.base, maxCoverDepth) }

func (rs regions) coversPart(r region, part auth.Glob, depth int) bool {
	if r.excludes(part) {
		return true
	}
	var fewest []auth.Glob
	for _, candidate := range rs {
		if !candidate.base.Contains(part) || candidate.excludes(part) {
			continue
		}
		var gaps []auth.Glob
		for _, e := range candidate.except {
			if gap, some := e.Overlap(part); some && !r.excludes(e) && !r.excludes(gap) {
				gaps = append(gaps, gap)
			}
		}
		if len(gaps) == 0 {
			return true
		}
		if fewest == nil || len(gaps) < len(fewest) {
			fewest = gaps
		}
	}
	isOpen := func(gap auth.Glob) bool { return !rs.coversPart(r, gap, depth-1) }
	return fewest != nil && depth > 0 && !slices.ContainsFunc(fewest, isOpen)
}

// touches reports whether rs has a secret of g. If it cannot decide, it returns true.
func (rs regions) touches(g auth.Glob) bool {
	return slices.ContainsFunc(rs, func(r region) bool {
		both, some := r.base.Overlap(g)
		return some && !r.excludes(both)
	})
}

// notCoveredBy returns the regions of rs that others do not cover.
func (rs regions) notCoveredBy(others regions) regions {
	return slices.DeleteFunc(slices.Clone(rs), others.covers)
}

// compact returns the same secrets without the regions that another one covers.
func (rs regions) compact() (kept regions) {
	for _, r := range rs {
		if !kept.covers(r) {
			kept = append(slices.DeleteFunc(kept, regions{r}.covers), r)
		}
	}
	return kept
}
