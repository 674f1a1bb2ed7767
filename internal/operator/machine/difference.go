package machine

import (
	"maps"
	"slices"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// Difference says how a process on another machine differs from its folder in a bundle.
type Difference struct {
	Role bundle.Role
	ID   identity.ID
	// Replaced lists the installed files that give way, as words of Options.Replace.
	Replaced []string
	// Undecided lists the files that differ in a way about which the operator must decide.
	Undecided []string
	// Kept lists the files that stay as they are by the operator's decision.
	Kept []string
}

// Who names the process, like "node n1".
func (d Difference) Who() string { return describe(d.ID) }

// NeedsRestart reports whether a process reads a file only when it starts. name may be a word of Options.Replace.
func NeedsRestart(role bundle.Role, name string) bool {
	return role == bundle.Broker || name != ReplaceCertificates && name != bundle.CustodiansFile
}

// Compare returns the differences of the bundle's processes. replace is the operator's Options.Replace.
//
// Without being asked, it replaces only what loses nothing: certificates by newer ones, and settings that this
// directory has had before. Other files may have been edited on the machine, or the directory may be a stale copy.
func (s State) Compare(b *bundle.Bundle, replace []string) ([]Difference, error) {
	var all []Difference
	for _, role := range processRoles {
		if b.Folders[role] == nil {
			continue
		}
		d, err := s.Processes[role].compare(role, b, replace)
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, nil
}

func (p *Process) compare(role bundle.Role, b *bundle.Bundle, replace []string) (Difference, error) {
	offered := b.Folders[role]
	id, err := checkIdentity(role, Services[role].Folder, p.Texts, b)
	if err != nil {
		return Difference{}, err
	}
	c := change{role: role, who: describe(id), installed: p.Texts, files: offered}
	d := Difference{Role: role, ID: id}
	for _, name := range slices.Sorted(maps.Keys(offered)) {
		installed, word := p.Sums[name], replaceWord(name)
		if installed == "" || installed == bundle.Sum(offered[name]) {
			continue
		}
		isSuperseded := b.Supersedes(installed) || name == bundle.PropertiesFile && installed == bundle.Sum(earlierBrokerSettings(offered[name]))
		switch {
		case slices.Contains(replace, ReplaceAll), slices.Contains(replace, word):
		case word == ReplaceCertificates:
			if err := c.checkSuccession(); err != nil {
				return d, err
			}
		case isSuperseded && !slices.Contains(replace, ReplaceNone):
		case len(replace) > 0:
			d.Kept = append(d.Kept, name)
			continue
		default:
			d.Undecided = append(d.Undecided, name)
			continue
		}
		if !slices.Contains(d.Replaced, word) {
			d.Replaced = append(d.Replaced, word)
		}
	}
	return d, nil
}
