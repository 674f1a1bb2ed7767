package transfer

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPatterns(t *testing.T) {
	names := []string{"DB", "a%20b", "shop", "shop:DB", "shop/eu:K", "shop/eu/x:K", "shops:K"}
	const tree = "shop:DB shop/eu:K shop/eu/x:K"
	all := strings.Join(names, " ")
	for _, c := range []struct{ pattern, fromFile, fromCluster string }{
		{"D*", "DB shop:DB", "DB shop:DB"},
		{"shop:*", "shop:DB", "shop:DB"},
		{"prod:DB", "DB", "DB"},
		{"prod/shop/*:K", "shop/eu:K", "shop/eu:K"},
		{"a b", "a%20b", "a%20b"},
		{"prod:a%20b", "a%20b", "a%20b"},
		{"shop/", tree, tree},
		{"prod/shop/", tree, tree},
		{"prod/", all, all},
		{"sho/", "", ""},
		{"sho*/", "", ""},
		{"eu/", "", ""},
		{"/", "", ""},
		{"[", "", ""},
		{"shop*", "shop shop:DB shops:K", "shop"},
		{"shop/*", "shop/eu:K", ""},
		{"prod:a b", "", "a%20b"},
	} {
		for fromCluster, want := range map[bool]string{false: c.fromFile, true: c.fromCluster} {
			p := patterns{list: []string{c.pattern}, target: "prod", fromCluster: fromCluster}
			got := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !p.match(name) })
			if strings.Join(got, " ") != want {
				t.Errorf("%q, from a cluster %t: matches %q, want %q", c.pattern, fromCluster, got, want)
			}
			if faults := p.unmatched(); (len(faults) > 0) != (want == "") {
				t.Errorf("%q, from a cluster %t: the faults are %v", c.pattern, fromCluster, faults)
			}
		}
	}
}

func TestExceptLeavesOutASubtreeOfAFileOrFolder(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"shop/K", "shop/eu/K", "shop/bad name/K", "shops/K"} {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte("1"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const text = `{"shop": {"K": "1", "bad name": {"K": []}}, "shop/eu:K": "1", "shop:us:K": "1", "shops": {"K": "1"}}`
	for source, read := range map[string]func(*Importer) error{
		"file":   func(in *Importer) error { return in.ReadFile("in.json", []byte(text)) },
		"folder": func(in *Importer) error { return in.ReadFolder(dir) },
	} {
		in := &Importer{Namespace: "prod", Except: []string{"shop/", "prod/shop/"}, Note: t.Logf}
		if err := read(in); err != nil {
			t.Fatal(err)
		}
		all, _, err := in.Result(source)
		if got := slices.Sorted(maps.Keys(all)); err != nil || !slices.Equal(got, []string{"shops:K"}) {
			t.Errorf("the %s gives %q and %v, want only shops:K", source, got, err)
		}
	}
}
