package rights

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// naive decides with one regular expression for each name in a rule.
type naive []dsv.Rule

var expressions = map[string]*regexp.Regexp{}

func matches(name string, path dsv.Path) bool {
	if expressions[name] == nil {
		text := strings.ReplaceAll(name, "*", "[^/:]*")
		switch {
		case name == "/":
			text = ".*"
		case !strings.Contains(name, ":"):
			text += "[/:].*"
		}
		expressions[name] = regexp.MustCompile("^" + text + "$")
	}
	return expressions[name].MatchString(path.String())
}

// allows reports whether each of the verbs has a rule for the secret.
func (n naive) allows(path dsv.Path, verbs ...string) bool {
	for _, verb := range verbs {
		allows := func(r dsv.Rule) bool {
			names := strings.Split(r.Prefix, " except ")
			excepted := slices.ContainsFunc(names[1:], func(name string) bool { return matches(name, path) })
			return slices.Contains(r.Verbs, verb) && matches(names[0], path) && !excepted
		}
		if !slices.ContainsFunc(n, allows) {
			return false
		}
	}
	return true
}

// count returns on how many of the secrets the verb is allowed.
func (n naive) count(paths []dsv.Path, verb string) (allowed int) {
	for _, path := range paths {
		if n.allows(path, verb) {
			allowed++
		}
	}
	return allowed
}

func randomName(r *rand.Rand) string {
	if r.IntN(10) == 0 {
		return "/"
	}
	segments := make([]string, []int{1, 1, 2, 2, 3}[r.IntN(5)])
	for i := range segments {
		segments[i] = []string{"a", "a", "ab", "b", "a*", "*"}[r.IntN(6)]
	}
	return strings.Join(segments, "/") + []string{"", "", "", ":K", ":KL", ":K*", ":*"}[r.IntN(7)]
}

// randomRules returns one to four rules, each with about two thirds of the verbs.
func randomRules(r *rand.Rand, verbs auth.Verb) (rules naive) {
	for range 1 + r.IntN(4) {
		text := randomName(r)
		for range r.IntN(8) {
			narrower := text + " except " + randomName(r)
			if _, err := auth.ParsePattern(narrower); err == nil && !strings.HasSuffix(narrower, "/") {
				text = narrower
			}
		}
		names := verbs.Names()
		r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		rules = append(rules, dsv.Rule{Prefix: text, Verbs: names[:1+len(names)*2/3-r.IntN(2)]})
	}
	return rules
}

// universe has a secret of each kind that random rules can tell apart, in and below a namespace.
func universe(ns string) (paths []dsv.Path) {
	for _, key := range []string{"K", "KL", "Kx", "x"} {
		paths = append(paths, core.Path(ns, key))
	}
	switch strings.Count(ns, "/") {
	case 0, 1:
		for _, segment := range []string{"a", "ab", "ax", "b", "x"} {
			paths = append(paths, universe(ns+"/"+segment)...)
		}
	case 2:
		paths = append(paths, core.Path(ns+"/x", "x"))
	}
	return paths
}

// The questions about many secrets may err only on their safe side, and seldom.
func TestQuestionsAboutManySecrets(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	asked, cautious := 0, 0
	for range long.Choose(300, 20_000) {
		rules := randomRules(r, auth.Read|auth.List)
		caller := auth.CallerWith(rules)
		roots := caller.Roots(auth.Read, auth.Everything)
		for _, name := range []string{"a", "a/b", "ab/a", "b/a/ab"} {
			paths := universe(name)
			for _, path := range paths {
				want := rules.allows(path, "read")
				rooted := slices.ContainsFunc(roots, func(root auth.Prefix) bool { return root.Covers(path.NS) })
				if caller.VerbsOn(path).Has(auth.Read) != want || want && !rooted {
					t.Fatalf("%v on %v: want %v, under the roots %v", rules, path, want, roots)
				}
			}
			ns, tree := paths[0].NS, crypt.Must(auth.ParsePrefix(name))
			inside, below := rules.count(paths[:4], "read"), rules.count(paths, "read")
			for question, c := range map[string]struct{ got, want bool }{
				"the whole namespace": {caller.AllowNamespace(auth.Read, ns) == nil, inside == 4},
				"the whole tree":      {caller.AllowTree(auth.Read, tree) == nil, below == len(paths)},
				"nothing inside":      {!caller.HasAnyIn(auth.Read, ns), inside == 0},
				"nothing below":       {!caller.HasAnyUnder(auth.Read, tree), below == 0},
			} {
				if c.got && !c.want {
					t.Fatalf("%v is said to allow %s of %s", rules, question, name)
				}
				if asked++; c.got != c.want {
					cautious++
				}
			}
		}
	}
	if cautious*100 > asked {
		t.Errorf("%d of %d answers were cautious", cautious, asked)
	}
}
