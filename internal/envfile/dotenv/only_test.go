package dotenv

import (
	"testing"

	"github.com/dsvault/dsv"
)

// With dsvctl run --only, a secret that is embedded in other text is checked as without that flag.
func TestOnlyKeepsTheRuleForOtherText(t *testing.T) {
	for _, c := range []struct {
		text, value string
		refused     bool
	}{
		{"A=http://secret(V).example/?k=1\nURL=\"${A}\"\n", "evil/", true},
		{"A=http://secret(V).example/?k=1\nURL=\"${A}\"\n", "eu", false},
		{"APP=demo\nA=secret(V)\nURL=\"${A}.example/?k=secret(K)\"\n", "evil/", true},
		{"APP=demo\nDEBUG=0\nA=postgres://app:urlencode(V)@db/app\nURL=\"${A}?sslmode=require\"\n", "p@ss", false},
	} {
		f, _ := Parse([]byte(c.text))
		only := []string{"URL"}
		f = f.Only(f.Needs(only)).WithVariables(func(r Ref) (dsv.Secret, bool) {
			return dsv.SecretOf([]byte(map[string]string{"V": c.value, "K": "key"}[r.Key.String()])), true
		}, func(string) (string, bool) { return "", false })
		if _, faults := f.Only(only).Variables(); len(faults) > 0 != c.refused {
			t.Errorf("%q with %q: %v", c.text, c.value, faults)
		}
	}
}

// The dialects node and dotenv put some values of many lines in back-ticks. Their lines are no names, and must not be shown.
func TestDroppedShowsNothingOfAValue(t *testing.T) {
	for _, before := range []string{
		"A=`it's \"x\"\nhunter2=s3cr3t\nend`\nB=`by\nhand`\n",
		"A = `x\nhunter2=s3cr3t\nend` # note\nB=mine\n",
		"A='x=`'\nB=mine\nA='`\nx'\n",
	} {
		if got := Dropped([]byte(before), []byte("A=new\n"), []byte("A=secret(A)\n")); len(got) != 1 || got[0] != "B" {
			t.Errorf("in %q it names %q", before, got)
		}
	}
}
