package vault

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// maxLogin bounds the body of a login, in bytes.
const maxLogin = dsv.MaxJWT + 4<<10

// login is POST auth/*/login. Users choose the names of mounts, so the body determines the login method.
func (c *call) login() error {
	body, err := c.readParams(maxLogin)
	if err != nil {
		return err
	}
	method := c.loginJWT
	if !body.has("jwt") && (body.has("role_id") || c.wildcard() == "approle") {
		method = c.loginAppRole
	}
	token, err := method(body)
	if err != nil {
		return err
	}
	c.MarkLoggedIn()
	return c.sendToken(token, true)
}

func (c *call) loginAppRole(body *params) (dsv.Login, error) {
	roleID := strings.TrimSpace(body.text("role_id"))
	secretID := body.credential("secret_id")
	defer secretID.Wipe()
	switch {
	case body.err != nil:
		return dsv.Login{}, body.err
	case roleID == "":
		return dsv.Login{}, invalid("missing role_id")
	case secretID.Len() == 0:
		return dsv.Login{}, invalid("missing secret_id")
	}
	token, err := c.Gateway.Logins.LoginAppRole(c.Context(), roleID, secretID, appRoleLifetime)
	if dsv.CodeOf(err) == dsv.CodeLoginRefused {
		return token, withVaultError(err, dsv.KindInvalid, "invalid role or secret ID")
	}
	token.Metadata = map[string]string{"role_name": token.Name}
	return token, err
}

// loginJWT serves the methods jwt and kubernetes. The mount is the name of an issuer, and the role that of a binding.
func (c *call) loginJWT(body *params) (dsv.Login, error) {
	issuer, role := c.issuer(), body.text("role")
	isBinding := func(name string) bool { return c.Gateway.Access.HasBinding(issuer, name) }
	request := dsv.LoginRequest{Issuer: issuer, Binding: storedName(role, isBinding), JWT: body.credential("jwt")}
	defer request.JWT.Wipe()
	switch {
	case body.err != nil:
		return dsv.Login{}, body.err
	case request.JWT.Len() > 0:
	case c.wildcard() == "kubernetes":
		return dsv.Login{}, invalid("missing jwt")
	case c.wildcard() == "jwt" || body.has("jwt"):
		return dsv.Login{}, invalid("missing token")
	default:
		return dsv.Login{}, invalid("missing token: %s", supportedLogins)
	}
	token, err := c.Gateway.Logins.Login(c.Context(), request)
	if dsv.CodeOf(err) != dsv.CodeLoginRefused {
		return token, err
	}
	refusal := jwtRefusal
	if token.IssuerKind == "kubernetes" {
		refusal = kubernetesRefusal
	}
	kind, text := refusal(dsv.AsError(err).Faults[0], role)
	return token, withVaultError(err, kind, text)
}

// storedName returns a name in lower case if only that spelling exists. Vault stores the names of login roles and
// policies in lower case, and an import copies them from there, but clients keep sending what their users wrote.
func storedName(name string, exists func(string) bool) string {
	if lower := strings.ToLower(name); lower != name && !exists(name) && exists(lower) {
		return lower
	}
	return name
}

// issuer returns the issuer that a login's mount stands for. It prefers an issuer whose name begins with the client's
// namespace.
func (c *call) issuer() string {
	if inNamespace := join(c.namespace(), c.wildcard()); c.Gateway.Access.HasIssuer(inNamespace) {
		return inNamespace
	}
	return c.wildcard()
}

// withVaultError returns a refused login with Vault's status and text. It keeps the reasons.
func withVaultError(err error, kind dsv.Kind, text string) error {
	e := *dsv.AsError(err)
	e.Kind = kind
	e.Detail = text
	return &e
}

// validationTexts are Vault's words for faults of the registered claims.
var validationTexts = map[dsv.Code]string{
	dsv.ReasonIssuer:      "invalid issuer (iss) claim",
	dsv.ReasonExpired:     "invalid expiration time (exp) claim: token is expired",
	dsv.ReasonNotYetValid: "invalid not before (nbf) claim: token not yet valid",
	dsv.ReasonTooOld:      "invalid issued at (iat) claim: token is too old",
	dsv.ReasonAudience:    "invalid audience (aud) claim: audience claim does not match any expected audience",
}

func jwtRefusal(reason dsv.Fault, role string) (dsv.Kind, string) {
	var text string
	switch code := reason.Code; {
	case code == dsv.ReasonUnknownIssuer:
		return dsv.KindDenied, permissionDenied
	case code == dsv.ReasonAmbiguous, code == dsv.ReasonUnknownBinding && role == "":
		text = "missing role"
	case code == dsv.ReasonUnknownBinding:
		text = fmt.Sprintf("role %.64q could not be found", role)
	case code == dsv.ReasonClaim && reason.Name == "sub":
		text = "error validating token: invalid subject (sub) claim"
	case code == dsv.ReasonClaim && reason.Name == auth.EventClaim: // Vault would admit some of these jobs, so its words alone would mislead.
		text = fmt.Sprintf("error validating claims: claim %q does not match any associated bound claim values: %s", reason.Name, reason.Detail)
	case code == dsv.ReasonClaim:
		text = fmt.Sprintf("error validating claims: claim %q does not match any associated bound claim values", reason.Name)
	case code == dsv.ReasonClaimMissing:
		text = fmt.Sprintf("error validating claims: claim %q is missing", reason.Name)
	case code == dsv.ReasonLoggedOut:
		text = "error validating token: " + reason.Detail
	case validationTexts[code] != "":
		text = "error validating token: " + validationTexts[code]
	default:
		text = "error validating token: error verifying token signature: " + reason.Detail
	}
	return dsv.KindInvalid, text
}

func kubernetesRefusal(reason dsv.Fault, role string) (dsv.Kind, string) {
	switch code := reason.Code; {
	case code == dsv.ReasonAmbiguous, code == dsv.ReasonUnknownBinding && role == "":
		return dsv.KindInvalid, "missing role"
	case code == dsv.ReasonUnknownBinding:
		return dsv.KindInvalid, fmt.Sprintf("invalid role name %.64q", role)
	case code == dsv.ReasonClaim && strings.HasSuffix(reason.Name, "namespace"):
		return dsv.KindDenied, "namespace not authorized"
	case code == dsv.ReasonClaim:
		return dsv.KindDenied, "service account name not authorized"
	case code == dsv.ReasonLoggedOut:
		return dsv.KindDenied, permissionDenied + ": " + reason.Detail
	case code == dsv.ReasonAudience, code == dsv.ReasonExpired:
		return dsv.KindDenied, validationTexts[code]
	}
	return dsv.KindDenied, permissionDenied
}
