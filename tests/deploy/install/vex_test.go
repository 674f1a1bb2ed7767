package install

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const vexFile = "dsv.openvex.json"

// vexStatement has the fields of an OpenVEX statement by which a scanner matches it.
type vexStatement struct {
	Vulnerability struct {
		Name    string
		Aliases []string
	}
	Products []struct {
		ID            string `json:"@id"`
		Subcomponents []struct {
			ID string `json:"@id"`
		}
	}
	Status        string
	Justification string
}

// A scanner ignores a statement about another version of the module, so the statements must follow go.mod.
func TestVEXFollowsGoModAndSecurityPage(t *testing.T) {
	root := checkout(t)
	version := shell{t: t, dir: root}.run("go", "list", "-m", "-f", "{{.Version}}", vaultModule)
	page := read(t, filepath.Join(root, "SECURITY.md"))
	if !strings.Contains(page, "`"+vaultModule+"` "+version) {
		t.Errorf("SECURITY.md does not name %s %s", vaultModule, version)
	}

	var document struct{ Statements []vexStatement }
	must(t, json.Unmarshal([]byte(read(t, filepath.Join(root, vexFile))), &document))
	component := "pkg:golang/" + vaultModule + "@" + version
	var stated []string
	for _, s := range document.Statements {
		name := s.Vulnerability.Name
		stated = append(stated, name)
		stated = append(stated, s.Vulnerability.Aliases...)
		if s.Status != "not_affected" || s.Justification == "" {
			t.Errorf("%s has status %q and justification %q", name, s.Status, s.Justification)
		}
		if len(s.Products) == 0 || s.Products[0].ID != "pkg:golang/"+module {
			t.Errorf("%s is not about %s", name, module)
		}
		for _, product := range s.Products {
			if len(product.Subcomponents) != 1 || product.Subcomponents[0].ID != component {
				t.Errorf("%s is about %v in %s, want %s", name, product.Subcomponents, product.ID, component)
			}
		}
	}

	explained := regexp.MustCompile(`\b(GO|CVE|GHSA)(-\w+){2,3}`).FindAllString(page, -1)
	slices.Sort(stated)
	slices.Sort(explained)
	if len(stated) == 0 || !slices.Equal(stated, slices.Compact(explained)) {
		t.Errorf("%s has statements on %q, and SECURITY.md explains %q", vexFile, stated, explained)
	}
}
