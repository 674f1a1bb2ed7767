package machine

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// deliveredFile has the SHA-256 of the settings that a bundle last put into a folder. It tells whether somebody has
// edited them on the machine since.
const deliveredFile = ".delivered"

// settingsOf returns the name of a role's settings, or "".
func settingsOf(role bundle.Role) string {
	return map[bundle.Role]string{bundle.Node: bundle.ConfigFile, bundle.Broker: bundle.PropertiesFile}[role]
}

func sumOf(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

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
	const custodiansFile = "people.pub"
	return role == bundle.Broker || name != ReplaceCertificates && name != custodiansFile
}

// Compare returns the differences of the bundle's processes. replace is the operator's Options.Replace.
//
// Without being asked, it replaces only what loses nothing: certificates by newer ones, and settings that nobody has
// edited on the machine. Other files may be newer than the directory's, if that is a stale copy.
func (s State) Compare(b *bundle.Bundle, replace []string) ([]Difference, error) {
	var all []Difference
	for _, role := range processRoles {
		if b.Folders[role] == nil {
			continue
		}
		d, err := s.Processes[role].compare(role, b.Folders[role], replace)
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, nil
}

func (p *Process) compare(role bundle.Role, offered bundle.Folder, replace []string) (Difference, error) {
	id, err := checkIdentity(role, Services[role].Folder, p.Texts, offered)
	if err != nil {
		return Difference{}, err
	}
	c := change{role: role, who: describe(id), installed: p.Texts, files: offered}
	d := Difference{Role: role, ID: id}
	for _, name := range slices.Sorted(maps.Keys(offered)) {
		installed, word := p.Sums[name], replaceWord(name)
		if installed == "" || installed == sumOf(offered[name]) {
			continue
		}
		switch {
		case slices.Contains(replace, ReplaceAll), slices.Contains(replace, word):
		case word == ReplaceCertificates:
			if err := c.checkSuccession(); err != nil {
				return d, err
			}
		case name == settingsOf(role) && installed == string(p.Texts[deliveredFile]):
		case name == bundle.PropertiesFile && installed == sumOf(earlierBrokerSettings(offered[name])):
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
