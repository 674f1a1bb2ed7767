package foreign

import (
	"regexp"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// pointers are the references that a platform replaces by a secret of another vault before a program sees them.
var pointers = []struct {
	vault string
	value func() *regexp.Regexp
}{
	{"Azure Key Vault or App Configuration", anyOf(
		`@Microsoft\.(?:KeyVault|AppConfiguration)\(.*\)`,
		`(?:keyvaultref:)?https://[\w-]+\.vault\.[\w.:]+/secrets/\S+`,
	)},
	{"AWS", anyOf(
		`\{\{resolve:(?:secretsmanager|ssm|ssm-secure):.+\}\}`,
		`arn:aws[\w-]*:(?:secretsmanager|ssm):[\w-]*:\d*:(?:secret:|parameter/)\S+`,
		`\$\{ssm:\S+\}`,
	)},
	{"Google Cloud", anyOf(
		`projects/[^/\s]+/(?:locations/[^/\s]+/)?secrets/\S+`,
		`(?:sm|berglas)://\S+`,
		`\$\{sm(?:://|@)\S+\}`,
	)},
	{"Vault or OpenBao", anyOf(
		`(?:vault|bao):\S+/\S+#\S+`,
		`\{?vault://\S+`,
		`<path:\S+#.+>`,
	)},
	{"1Password", anyOf(
		`(?:\{\{ *)?op://[^/\n]+/.+`,
	)},
	{"Bitwarden", anyOf(
		`bw://\S.*`,
	)},
	{"another vault", anyOf(
		`(?:secret)?ref\+\w+://\S+`,
		`keeper://\S+`,
	)},
}

// maxPointer is the length above which a value is not matched against the patterns.
const maxPointer = 4096

// anyOf returns the pattern for a value that is nothing but one of these forms.
func anyOf(forms ...string) func() *regexp.Regexp {
	return lazy.Regexp(`^(?i:` + strings.Join(forms, "|") + `)$`)
}

// A program that reads another vault itself is given an address there, under a name that says so, like DB_SECRET_ARN.
var (
	address     = anyOf(`(?:arn:|projects/|https://)\S+`)
	addressName = anyOf(`.*(?:[_.:-]|^)ARN`, `.*(?:SECRET|PARAMETER|VAULT)[_.-]?(?:ARN|ID|NAME|PATH|URL|URI|VERSION)`)
)

// vaultOf returns the vault whose secret a value stands for, or "".
func vaultOf(name string, value []byte) string {
	if len(value) > maxPointer || address().Match(value) && addressName().MatchString(name) {
		return ""
	}
	for _, p := range pointers {
		if p.value().Match(value) {
			return p.vault
		}
	}
	return ""
}
