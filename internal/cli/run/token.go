package run

import (
	"os"
	"slices"
	"strings"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
)

// ownCredentials are the variables of dsvctl whose values give access to the cluster.
var ownCredentials = []string{"DSV_TOKEN", "DSV_ADMIN_TOKEN", "DSV_JWT"}

// VariablesWithToken lists the variables whose values contain the client's token, or another credential of dsvctl.
// The zero Inputs means the environment that a shell command inherits.
func (s Inputs) VariablesWithToken(c *client.Client) []string {
	env := s.env
	if env == nil {
		env = withoutDSVVariables(os.Environ())
	}
	return lists.FilterMap(env, func(variable string) (string, bool) {
		name, value, _ := strings.Cut(variable, "=")
		isInValue := func(own string) bool {
			credential := strings.TrimSpace(os.Getenv(own))
			return credential != "" && strings.Contains(value, credential)
		}
		return name, c.TokenIsIn(value) || slices.ContainsFunc(ownCredentials, isInValue)
	})
}
