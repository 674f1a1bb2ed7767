package cmdutil

import (
	"os"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/run"
)

// minCredential is shorter than any token or JWT. A variable with a shorter placeholder would match by chance.
const minCredential = 20

// Credentials recognizes the token of c, and every other token and JWT that dsvctl's variables and its context name.
func (a *App) Credentials(c *client.Client) run.Credentials {
	s := &a.Settings
	texts := []string{os.Getenv("DSV_TOKEN"), os.Getenv("DSV_ADMIN_TOKEN"), os.Getenv("DSV_JWT")}
	for _, path := range []string{
		os.Getenv("DSV_TOKEN_FILE"), os.Getenv("DSV_ADMIN_TOKEN_FILE"), os.Getenv("DSV_JWT_FILE"),
		s.TokenFile, s.gatewayTokenFile, s.Context.TokenFile, s.Context.AdminTokenFile,
	} {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() { // A pipe cannot be read again.
			text, _ := textfile.ReadBytes(path, textfile.MaxSize) // What dsvctl cannot read is not its credential.
			texts = append(texts, string(client.TokenOf(text).Reveal()))
		}
	}
	return func(value string) bool {
		return c.TokenIsIn(value) || slices.ContainsFunc(texts, func(text string) bool {
			credential := strings.TrimPrefix(strings.TrimSpace(text), dsv.EndToEndPrefix)
			return len(credential) >= minCredential && strings.Contains(value, credential)
		})
	}
}
