package dsv_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func TestEscapedNames(t *testing.T) {
	for text, want := range map[string]string{
		"db.url": "db.url", "my key": "my%20key", "a@b:c": "a%40b%3Ac", "100%": "100%25", "%20": "%2520",
		"é": "%C3%A9", "\xff\x00": "%FF%00", ".env": "%2Eenv", "...": "%2E..",
	} {
		key, err := dsv.ParseKey(dsv.EscapeKey(text))
		if err != nil || key.String() != want || dsv.Unescape(want) != text {
			t.Errorf("%q became %q, %v; want %q", text, key, err, want)
		}
	}
	for _, name := range []string{"%", "a%2", "%zz", "%c3%a9", "%41", "a%2Fb", "a%2Eb", "%2E", "%2E.", "%2E%2E", "a b"} {
		_, keyErr := dsv.ParseKey(name)
		_, namespaceErr := dsv.ParseNamespace(name)
		if keyErr == nil || namespaceErr == nil {
			t.Errorf("%q: as a key %v, as a namespace %v", name, keyErr, namespaceErr)
		}
	}
}

func TestAdviceOnNames(t *testing.T) {
	for path, want := range map[[2]string]string{
		{"a", "my key"}: "key has a character that must be escaped: write it as %XX, here %20", {"caf\u00e9", "k"}: "here %C3%A9", {"a", "me@host"}: "here %40", {"a", "b:c"}: "here %3A",
		{"a", "A=hunter2"}: "dsvctl secret put KEY", {"a", "db#PASS"}: "as with --field", {"a", "K@2"}: "as with --version", {"a", "b/c"}: `key is not valid: "/" is allowed only in the namespace`,
		{"shop:KEY", "k"}: "begins a key", {"a,b", "k"}: "only one namespace", {"*/dev", "k"}: "makes a pattern", {"a/${ENV}", "k"}: "not expanded",
		{`a\b`, "k"}: "joined by", {"a", `"K"`}: "remove the quotes", {"a\r", "k"}: "line end",
	} {
		_, err := dsv.ParsePath(path[0], path[1])
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "%XX") != strings.Contains(want, "here %") {
			t.Errorf("%q gives %v, want %s", path, err, want)
		}
	}
}

func TestLimitsOfNames(t *testing.T) {
	name := strings.Repeat("n", dsv.MaxName)
	deepest := strings.Repeat("a/", dsv.MaxDepth-1) + "a"
	longest := strings.Repeat(name+"/", 3)[:dsv.MaxNamespace]
	for ns, more := range map[string]string{name: "n", deepest: "/a", longest: "n"} {
		if _, err := dsv.ParsePath(ns, name); err != nil {
			t.Errorf("at the limit: %v", err)
		}
		if _, err := dsv.ParseNamespace(ns + more); err == nil {
			t.Errorf("%q is accepted", ns+more)
		}
	}
	if _, err := dsv.ParseKey(name + "n"); err == nil {
		t.Error("a key beyond the limit is accepted")
	}
}

// Each text has one name, and the names that are not extended are exactly those of levels 1 to 3.
func FuzzNames(f *testing.F) {
	basicKey := regexp.MustCompile(`^[\w-][\w.-]{0,127}$`)
	basicNamespace := regexp.MustCompile(`^[\w.-]{1,64}(/[\w.-]{1,64}){0,7}$`)
	for _, n := range []int{7, 8, 64, 65, 128, 129} {
		f.Add(strings.Repeat("a", n))
		f.Add(strings.Repeat("a/", n) + "a")
	}
	f.Add("%2Ea%20b")
	f.Add(".a/%25")
	f.Fuzz(func(t *testing.T, s string) {
		if dsv.Unescape(dsv.EscapeKey(s)) != s {
			t.Error("the text is lost")
		}
		key, err := dsv.ParseKey(s)
		if err == nil && (dsv.EscapeKey(dsv.Unescape(s)) != s || key.Extended() == basicKey.MatchString(s)) {
			t.Errorf("key %q, extended: %v", key, key.Extended())
		}
		ns, err := dsv.ParseNamespace(s)
		if err == nil && (dsv.EscapeSegment(dsv.Unescape(s)) != s || ns.Extended() == basicNamespace.MatchString(s)) {
			t.Errorf("namespace %q, extended: %v", ns, ns.Extended())
		}
	})
}

func TestLiesUnder(t *testing.T) {
	for _, c := range []struct {
		namespace, prefix string
		want              bool
	}{
		{"a", "a", true},
		{"a/b/c", "a", true},
		{"a/b/c", "a/b", true},
		{"a", "", true},
		{"", "", true},
		{"", "a", false},
		{"a", "a/b", false},
		{"ab", "a", false},
		{"a/bc", "a/b", false},
		{"a%2Fb", "a", false},
		{"b/a", "a", false},
	} {
		if got := dsv.LiesUnder(c.namespace, c.prefix); got != c.want {
			t.Errorf("LiesUnder(%q, %q) = %v", c.namespace, c.prefix, got)
		}
	}
}

func TestProtectedCountsInWholeSegments(t *testing.T) {
	p := dsv.Protected{"shop/pay/eu"}.With("shop/pay-x", "shop/pay", "bank", "bank")
	if got := p.String(); got != "bank, shop/pay, shop/pay-x" {
		t.Errorf("the list is %s", got)
	}
	for _, c := range []struct {
		namespace, touching string
		covered             bool
	}{
		{"", "bank, shop/pay, shop/pay-x", false},
		{"shop", "shop/pay, shop/pay-x", false},
		{"shop/pay", "shop/pay", true},
		{"shop/pay/us", "shop/pay", true},
		{"shop/payroll", "", false},
		{"ban", "", false},
	} {
		if p.Covers(c.namespace) != c.covered || p.Touching(c.namespace).String() != c.touching {
			t.Errorf("%q: covered %v, and touched by %v", c.namespace, p.Covers(c.namespace), p.Touching(c.namespace))
		}
	}
	if all := p.With(""); all.String() != "/" || !all.Covers("any") || !all.Covers("") {
		t.Errorf("with the prefix for all, the list is %q", []string(all))
	}
}
