package cmdutil

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// GatewayCommands are the commands that go to a gateway even in end-to-end mode, together with their subcommands. They
// use the gateway token, and none carries a value.
var GatewayCommands = []string{
	"audit", "status", "store", "member", "nodes", "keys", "keepers", "backup", "mount",
	"access", "role", "issuer", "binding", "token create", "token list", "token revoke", "protect",
}

// endToEndOptions are the settings of end-to-end mode.
type endToEndOptions struct {
	Fingerprint      string // "" in the ordinary mode
	PinnedBy         string // the context that has the fingerprint and may save a newer one, or ""
	gatewayTokenFile string
}

var errNoEndToEndToken = Usage("end-to-end mode needs its own login or token: " +
	"run dsvctl login, or name a token from dsvctl token create --end-to-end with --token-file or DSV_TOKEN_FILE. " +
	"For jobs and pods, see dsvctl login --help")

func needsGateway(detail string) error {
	return dsv.E(dsv.KindInvalid, client.CodeNeedsGateway, detail)
}

// loadEndToEnd completes the settings of end-to-end mode. The credentials must be loaded already.
func loadEndToEnd(a *App, cmd *cobra.Command) {
	s := &a.Settings
	if a.Getenv("DSV_FINGERPRINT") == "" {
		s.PinnedBy = s.Context.Name
	}
	s.gatewayTokenFile = cmp.Or(a.Getenv("DSV_GATEWAY_TOKEN_FILE"), s.Context.GatewayTokenFile)
	isCommand := func(name string) bool { return strings.HasPrefix(cmd.CommandPath()+" ", "dsvctl "+name+" ") }
	if s.Fingerprint != "" && slices.ContainsFunc(GatewayCommands, isCommand) {
		s.useGatewayToken()
	}
}

// useGatewayToken replaces the end-to-end token with the ordinary token that is meant for gateways.
func (s *Settings) useGatewayToken() {
	s.BeforeGateway = new(*s)
	s.DropCredentials()
	s.Fingerprint = ""
	s.TokenFile = s.gatewayTokenFile
	s.lacksGatewayToken = s.TokenFile == ""
}

// checkMode refuses a client that lacks the token for its mode. No other credential takes that token's place.
func (s *Settings) checkMode() error {
	switch {
	case s.lacksGatewayToken:
		return needsGateway("this command sends its token to a node, which must not see an end-to-end token. " +
			"Name a second, ordinary token with DSV_GATEWAY_TOKEN_FILE, or with dsvctl context add --gateway-token-file")
	case s.Fingerprint != "" && !s.HasToken() && s.AutoLogin == nil && !s.LogsIn:
		return errNoEndToEndToken
	}
	return nil
}

// AuditClient returns the client for the audit queries of a command whose own client is c. In end-to-end mode without a
// gateway token, it returns nil.
func (a *App) AuditClient(c *client.Client) (*client.Client, error) {
	switch {
	case !c.EndToEnd():
		return c, nil
	case a.Settings.gatewayTokenFile == "":
		return nil, nil
	}
	second := *a
	second.Settings.useGatewayToken()
	return second.Client()
}

// WithEndToEndToken returns a copy of the app with useGatewayToken undone. In the ordinary mode, it is a plain copy.
func (a *App) WithEndToEndToken() *App {
	own := *a
	if a.Settings.BeforeGateway != nil {
		own.Settings = *a.Settings.BeforeGateway
	}
	return &own
}
