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

// VaultOf returns the vault that a text refers to, or "".
func VaultOf(text []byte) string {
	for _, p := range pointers {
		if len(text) <= maxPointer && p.value().Match(text) {
			return p.vault
		}
	}
	return ""
}
