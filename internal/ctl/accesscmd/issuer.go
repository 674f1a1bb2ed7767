package accesscmd

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// NewIssuer returns the command dsvctl issuer.
func NewIssuer(a *cmdutil.App) *cobra.Command { return issuerKind.command(a) }

var issuerKind = policyKind{
	name: auth.IssuerType, one: "an issuer", arg: "NAME",
	short: "Manage the issuers whose JWTs can log in",
	long: `Create an issuer.

Nobody can log in through an issuer until it has a binding. For Vault's clients,
its name is the mount: auth/NAME/login.

Each node fetches the issuer's public keys by itself, through OpenID discovery or
from --jwks-url. If the nodes cannot reach the issuer, give --keys-file.

Logins under a protected prefix need a second issuer, with --end-to-end. Its
JWTs have an audience of their own, and must never be sent to a node. Neither
the mode nor the audience can be changed later.

If you can choose the audience, choose one that ends in .dsv-e2e: clients then
know that it is end-to-end. Otherwise they have to ask a node and trust its
answer.`,
	example: `  dsvctl issuer create github
  dsvctl issuer create github-e2e --end-to-end
  dsvctl issuer create gitlab --url https://gitlab.example.com
  kubectl get --raw /openid/v1/jwks >keys.json
  dsvctl issuer create kubernetes --keys-file keys.json
  dsvctl issuer create spiffe --trust-domain example.org --jwks-url https://spire.example.org:8443
  dsvctl issuer create sso --url https://login.example.com`,
	sample: "sso", sampleFlags: "--url https://login.example.com",
	onUpdate: "All its logins end, and clients log in again.",
	onDelete: "All its logins end, and its bindings admit nobody.",
	columns:  []string{"kind", "issuer", "keys"},
	flags: func(f *pflag.FlagSet) policyfile.Spec {
		s := new(policyfile.IssuerSpec)
		f.StringVar(&s.Type, "type", "", strings.Join(policyfile.IssuerTypes, ", ")+"; by default NAME if it is one of these, else oidc")
		f.StringVar(&s.URL, "url", "", "the exact iss claim of its JWTs; github, gitlab and kubernetes have a default")
		f.StringVar(&s.TrustDomain, "trust-domain", "", "SPIFFE trust domain, in place of --url")
		f.StringVar(&s.JWKSURL, "jwks-url", "", "address of its JSON Web Key Set or SPIFFE bundle")
		f.StringVar(&s.KeysFile, "keys-file", "", "file with its JSON Web Key Set, SPIFFE bundle or PEM public keys")
		f.StringVar(&s.CAFile, "ca-file", "", "file with the CA of the issuer's web server, PEM")
		f.BoolVar(&s.EndToEnd, "end-to-end", false, "serve only clients with a fingerprint, whose JWTs and tokens no node sees")
		f.StringVar(&s.Audience, "audience", "", "with --end-to-end, the only aud claim of its JWTs (default "+dsv.EndToEndAudience+")")
		return s
	},
}
