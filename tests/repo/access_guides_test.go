package repo

import (
	"regexp"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// leakedKey sets up what the guide to leaks describes: a job has logged a key that two environments share.
const leakedKey = `
printf sk_live_example_key | dsvctl secret put shop/staging:STRIPE_KEY -
printf sk_live_example_key | dsvctl secret put shop/prod:STRIPE_KEY -
dsvctl token create ci --prefix shop/staging --verb reader --out ci.token
dsvctl secret get shop/staging:STRIPE_KEY --token-file ci.token | base64 >build.log`

// quietly returns a script that runs commands in a subshell, so that neither their output nor their variables reach a page.
func quietly(commands string) string {
	return "(\n" + commands + "\n) >/dev/null 2>&1\n"
}

// TestAccessGuides types the pages on access into one cluster, in the order of the manual.
// Nobody logs in, so no node asks an issuer for its keys.
func TestAccessGuides(t *testing.T) {
	long.Slow(t)
	exports := startDevCluster(t)
	for _, c := range []struct {
		page, setUp string
		prints      []string
	}{
		{page: "guide/access.md", setUp: quietly(exports + "\n" + `cp "${DSV_ADMIN_TOKEN_FILE%/*}/operator-1.key" .`)},
		{page: "guide/logins.md"},
		{page: "guide/single-sign-on.md"},
		{page: "guide/leaks.md", setUp: quietly(leakedKey)},
		{page: "guide/access-review.md", prints: []string{"complete and verified", "stored 1 secret in bank/prod"}},
		{page: "guide/coding-agents.md", setUp: exports + "\nHOME=$PWD"},
		{page: "guide/rotation.md#Rotate a random API key"},
		{page: "reference/access.md", prints: []string{"deleted role shop:tester", "created binding github/shop:deploy"}},
		{page: "reference/vault-api.md", prints: []string{"production", "5m0s", "the mount stages/prod is disabled"}},
	} {
		t.Run(c.page, func(t *testing.T) { typePage(t, c.setUp, "docs/"+c.page, c.prints...) })
	}
	t.Run("access file", func(t *testing.T) {
		runProgram(t, "", "docs/reference/access.md", "yaml", "access.yaml",
			`dsvctl access apply "$1" --dry-run 2>&1 | grep 'would create'`, "would create binding github/deploy\n")
	})
}

// TestEndToEndPages types the guide to end-to-end mode, and in the long form runs the program of its reference page.
func TestEndToEndPages(t *testing.T) {
	long.Slow(t)
	exports := startDevCluster(t, "--protect", "pay")
	exports += "\n" + regexp.MustCompile(`export DSV_FINGERPRINT=.*`).FindString(exports)
	fromOperator := quietly(exports + `
		cp "$DSV_CA" ca.crt
		echo "NODES=$DSV_ADDR FINGERPRINT=$DSV_FINGERPRINT" >settings`)
	typePage(t, fromOperator+". ./settings", "docs/guide/end-to-end.md", "created binding sso-e2e/payments")
	if !long.Enabled() {
		return
	}
	root, err := programs.Root()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("MODULE_ROOT", root)
	runProgram(t, exports, "docs/reference/end-to-end.md", "go", "main.go", `go run -C "$MODULE_ROOT" "$1"`, "true hunter2\n")
}
