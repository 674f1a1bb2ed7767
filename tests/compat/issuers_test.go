package compat

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// writeEndToEndIssuer adds an end-to-end issuer for the platform of the sample's ordinary one, and logs in through it.
func (written sample) writeEndToEndIssuer(t *testing.T, s site, bin string) {
	t.Helper()
	ctl := written.commands(t, s, bin)
	ctl("", "role create NS-e2e --rule "+protectedPrefix+"=read")
	ctl("", "issuer create NS-e2e --end-to-end --url", written.issuerURL(), "--keys-file", keysFile(t))
	written.bindEndToEnd(t, s, bin)
	written.logInEndToEnd(t, s, bin)
}

// bindEndToEnd makes the binding of the end-to-end issuer, which a restore deletes.
func (written sample) bindEndToEnd(t *testing.T, s site, bin string) {
	t.Helper()
	written.commands(t, s, bin)("", "binding create NS-e2e/job --role NS-e2e --subject job")
}

// logInEndToEnd has the dsvctl in bin read the sample's protected secret with only a JWT and the fingerprint.
// A gateway must refuse that JWT, since the issuer would otherwise have become an ordinary one.
func (written sample) logInEndToEnd(t *testing.T, s site, bin string) {
	t.Helper()
	jwt := written.jwt("dsv-e2e")
	path := protectedPrefix + ":" + written.namespace
	eventually(t, func() error { // Some members may not have a new binding yet.
		cmd := s.command(t, bin, "secret", "get", path, "--version", "1")
		cmd.Env = append(cmd.Env, "DSV_TOKEN_FILE=", "DSV_JWT="+jwt, "DSV_FINGERPRINT="+s.fingerprint)
		got, err := run(cmd, "")
		if err == nil && got != written.values[path][0] {
			err = fmt.Errorf("%s reads as %q after an end-to-end login", path, got)
		}
		return err
	})

	// The client's Login would not send this JWT.
	gateway := s.client(t, s.lay.Token(), s.endpoints...)
	ordinary := client.RawRequest{Method: http.MethodPost, Path: "/v1/login", Body: fmt.Appendf(nil, `{"jwt": %q}`, jwt)}
	if _, _, err := gateway.Raw(t.Context(), ordinary); dsv.CodeOf(err) != dsv.CodeLoginRefused {
		t.Errorf("a gateway gets the JWT of an end-to-end issuer, and says: %v", err)
	}
}
