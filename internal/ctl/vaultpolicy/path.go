package vaultpolicy

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
)

// template finds Vault's templates, and those of the tools that generate policies.
var template = regexp.MustCompile(`\{\{.*?\}\}|\$\{.*?\}`)

// templateName returns what stands in a template's braces.
func templateName(text string) string { return strings.Trim(text, "${} \t") }

// variables has the name of DSV's variable for each template that has one.
type variables map[string]string

// part is one segment of a policy's path.
type part struct {
	text     string
	open     bool   // any text may follow
	template string // the first one in the segment
	variable string // stands for the template, which is the whole segment
}

func (p part) matches(segment string) bool {
	return p.text == segment || p.open && strings.HasPrefix(segment, p.text)
}

// mayHaveSlash reports whether the part may stand for several segments. Neither a variable nor one of Vault's ids does.
func (p part) mayHaveSlash() bool {
	isID := strings.HasSuffix(templateName(p.template), ".id") && !strings.Contains(p.template, "metadata.")
	return p.template != "" && p.variable == "" && !isID
}

// pattern is a block with its path taken apart.
type pattern struct {
	block
	parts  []part
	glob   bool // it ends in *, so more segments may follow its last part
	pluses int
	// wildcardAt is the segment and the offset of the first + or *. For two patterns that match one path, that compares
	// as Vault's offset in the whole text does, whatever fills their templates.
	wildcardAt [2]int
}

// noWildcard is the wildcardAt of a path without a wildcard.
var noWildcard = [2]int{math.MaxInt, 0}

func newPattern(b block, vars variables) *pattern {
	path, glob := strings.CutSuffix(b.path, "*")
	p := &pattern{block: b, glob: glob, wildcardAt: noWildcard}
	countsPlus := path == "+" || strings.HasPrefix(path, "+/") || strings.Contains(path, "/+")
	segments := splitPath(path)
	for i, segment := range segments {
		endsInGlob := glob && i == len(segments)-1
		next := newPart(segment, endsInGlob, vars)
		p.parts = append(p.parts, next)
		if segment == "+" {
			p.pluses++
		}
		switch plus := strings.Index(segment, "+"); {
		case p.wildcardAt != noWildcard:
		case countsPlus && plus >= 0:
			p.wildcardAt = [2]int{i, plus}
		case endsInGlob && next.template != "":
			p.wildcardAt = [2]int{i, math.MaxInt} // Its value may be of any length.
		case endsInGlob:
			p.wildcardAt = [2]int{i, len(segment)}
		}
	}
	return p
}

// splitPath splits a path at the slashes outside its templates.
func splitPath(path string) (segments []string) {
	masked := template.ReplaceAllStringFunc(path, func(t string) string { return strings.ReplaceAll(t, "/", "_") })
	start := 0
	for segment := range strings.SplitSeq(masked, "/") {
		segments = append(segments, path[start:start+len(segment)])
		start += len(segment) + 1
	}
	return segments
}

func newPart(segment string, endsInGlob bool, vars variables) part {
	if segment == "+" {
		return part{open: true}
	}
	at := template.FindStringIndex(segment)
	if at == nil {
		return part{text: segment, open: endsInGlob}
	}
	p := part{text: segment[:at[0]], open: true, template: segment[at[0]:at[1]]}
	if p.template == segment && !endsInGlob {
		p.variable = vars[templateName(segment)]
	}
	return p
}

func hasTemplate(parts []part) bool {
	return slices.ContainsFunc(parts, func(p part) bool { return p.template != "" })
}

// unmapped returns the templates for which no variable stands.
func (p *pattern) unmapped() []string {
	return lists.FilterMap(p.parts, func(p part) (string, bool) { return p.template, p.template != "" && p.variable == "" })
}

// below returns the parts that remain after the segments of a route, if the pattern can match there.
func (p *pattern) below(route []string) (rest []part, matches bool) {
	for i, segment := range route {
		if i == len(p.parts) || !p.parts[i].matches(segment) {
			return nil, false
		}
		if p.glob && i == len(p.parts)-1 {
			return []part{{open: true}}, true
		}
	}
	return p.parts[len(route):], true
}

// isCertain reports whether a rule can express exactly where and when the pattern applies below a route.
func (p *pattern) isCertain(route []string) bool {
	inRoute := p.parts[:min(len(route), len(p.parts))]
	return !p.expires && len(p.unmapped()) == 0 && !hasTemplate(inRoute)
}

// comparePriority orders two patterns that match one path, as Vault does. It returns 0 if their paths are the same,
// so that their capabilities add up. Where the value of a template decides, p counts as the higher.
func (p *pattern) comparePriority(other *pattern) int {
	if order := slices.Compare(p.wildcardAt[:], other.wildcardAt[:]); order != 0 {
		return order
	}
	switch {
	case p.glob && !other.glob:
		return -1
	case !p.glob && other.glob:
		return 1
	case p.pluses != other.pluses:
		return cmp.Compare(other.pluses, p.pluses)
	case !hasTemplate(p.parts) && !hasTemplate(other.parts):
		return cmp.Or(cmp.Compare(len(p.path), len(other.path)), cmp.Compare(p.path, other.path))
	case p.path == other.path || !strings.Contains(p.path+other.path, "+"):
		return 0
	}
	return 1
}
