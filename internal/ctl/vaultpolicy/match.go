package vaultpolicy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// These are the stages of matching a list of a folder. The highest stage that has a match decides.
const (
	wildcardWithoutSlash = iota
	wildcardWithSlash
	wildcardWithoutSlashInVault // Roles follow OpenBao, so this serves only to report where Vault differs.
	exactWithoutSlash
	exactWithSlash
)

// match is a set of secrets for which a pattern takes part in the decision about one operation.
type match struct {
	*pattern
	secrets auth.Glob
	stage   int // of a list; it counts before the priority
}

// restricts reports whether m keeps another match from giving a capability where both apply.
func (m match) restricts(other match, c capability) bool {
	if m.allows&^m.forbids&c != 0 {
		return false
	}
	order := cmp.Or(cmp.Compare(m.stage, other.stage), m.comparePriority(other.pattern))
	return order > 0 || order == 0 && m.forbids&c != 0
}

// matches returns the secrets of a mount that a pattern matches in an operation.
func (p *pattern) matches(mount Mount, op operation) []match {
	rest, ok := p.below(mount.route(op))
	if !ok {
		return nil
	}
	// A value with a slash can lead anywhere below its template. Such a pattern grants nothing, but it restricts others.
	deeper := slices.IndexFunc(rest, part.mayHaveSlash)
	if op.capability&(canList|canScan) != 0 {
		withSlash, _ := p.stages()
		return append(p.folders(mount, rest), p.allBelow(mount, rest[:deeper+1], withSlash)...)
	}
	return append(p.secretsIn(mount, rest), p.allBelow(mount, rest[:deeper+1], 0)...)
}

// allBelow returns the match for all below a folder, or none for the empty one.
func (p *pattern) allBelow(mount Mount, folder []part, stage int) []match {
	if len(folder) == 0 {
		return nil
	}
	return p.at(mount, folder, "", stage)
}

// secretsIn returns the secrets whose own paths a pattern matches.
func (p *pattern) secretsIn(mount Mount, rest []part) []match {
	if len(rest) == 0 || !isName(rest[len(rest)-1]) {
		return nil
	}
	folder, last := rest[:len(rest)-1], rest[len(rest)-1]
	if p.glob && last.text == "" {
		return p.at(mount, folder, "", 0)
	}
	found := p.at(mount, folder, formatPart(last, dsv.EscapeKey), 0)
	if p.glob {
		found = append(found, p.at(mount, rest, "", 0)...)
	}
	return found
}

// stages returns those at which a pattern matches the list of a folder.
func (p *pattern) stages() (withSlash, withoutSlash int) {
	if p.wildcardAt == noWildcard {
		return exactWithSlash, exactWithoutSlash
	}
	return wildcardWithSlash, wildcardWithoutSlash
}

// folders returns the keys of the folders whose lists a pattern matches, with or without their final slash.
func (p *pattern) folders(mount Mount, rest []part) []match {
	withSlash, withoutSlash := p.stages()
	last := len(rest) - 1
	matchesSlash := last >= 0 && rest[last].text == "" && rest[last].template == ""
	switch {
	case p.glob && matchesSlash:
		return p.at(mount, rest[:last], "", withSlash)
	case p.glob:
		return p.at(mount, rest, "", withSlash)
	case matchesSlash:
		return slices.Concat(p.at(mount, rest[:last], "*", withSlash), p.at(mount, rest, "*", withoutSlash))
	}
	return p.at(mount, rest, "*", withoutSlash)
}

// foldersWithoutSlash returns the folders that a pattern with a wildcard matches in Vault's first attempt at a list.
func (p *pattern) foldersWithoutSlash(mount Mount, op operation) []match {
	route := mount.route(op)
	switch rest, ok := p.below(route); {
	case !ok || p.wildcardAt == noWildcard:
		return nil
	case !p.glob:
		return p.at(mount, rest, "*", wildcardWithoutSlashInVault)
	case len(p.parts) <= len(route):
		return p.at(mount, nil, "", wildcardWithoutSlashInVault)
	default:
		return p.at(mount, rest, "", wildcardWithoutSlashInVault)
	}
}

// at returns the match for a key in a folder, or with an empty key for all below. It returns none for a folder that
// cannot exist.
func (p *pattern) at(mount Mount, folder []part, key string, stage int) []match {
	segments := []string{mount.namespace}
	for _, segment := range folder {
		if !isName(segment) {
			return nil
		}
		segments = append(segments, formatPart(segment, dsv.EscapeSegment))
	}
	return []match{{p, auth.NewGlob(strings.Join(segments, "/"), key), stage}}
}

func isName(p part) bool { return p.open || p.text != "" && p.text != "." && p.text != ".." }

// formatPart returns a part as it is written in a rule.
func formatPart(p part, escape func(string) string) string {
	switch {
	case p.variable != "":
		return "{" + p.variable + "}"
	case p.open:
		return escape(p.text) + "*"
	}
	return escape(p.text)
}
