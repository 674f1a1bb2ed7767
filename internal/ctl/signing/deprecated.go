package signing

import (
	"bytes"
	"os"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// adoptAdminToken lets an admin token sign that was given as the ordinary token, if no other signer is named. The token
// is not sent. This keeps the command lines of earlier releases working.
func adoptAdminToken(a *cmdutil.App) {
	if AdminPath(a) != "" {
		return
	}
	token := a.Settings.Token
	if info, err := os.Stat(a.Settings.TokenFile); err == nil && info.Mode().IsRegular() {
		text, _ := textfile.ReadBytes(a.Settings.TokenFile, textfile.MaxSize) // An unreadable file has no admin token.
		token = client.TokenOf(text)
	}
	if bytes.HasPrefix(token.Reveal(), []byte(dsv.AdminPrefix)) {
		a.WarnIfReadable(a.Settings.TokenFile)
		a.Note("note: giving an admin token as the ordinary token is deprecated. Use --admin-token-file")
		a.AdoptedAdmin = token
	}
}
