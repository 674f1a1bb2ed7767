package main

import (
	"bytes"
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/textfile"
)

// This file keeps the command lines of earlier releases working. See CHANGELOG.md.

// TrimFlag adds --trim. It is not marked as deprecated for cobra, whose warning would go to standard output.
func (o *inputOptions) TrimFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.trim, "trim", false,
		"deprecated: drop one final line end from any value; a single line loses it anyway")
}

// adoptAdminToken lets an administrator's token sign that was given as the ordinary token, if no
// other signer is named. The token is not sent.
func adoptAdminToken(a *app) {
	if AdminPath(a) != "" {
		return
	}
	token := a.Settings.Token
	if info, err := os.Stat(a.Settings.TokenFile); err == nil && info.Mode().IsRegular() {
		text, _ := textfile.ReadBytes(a.Settings.TokenFile, textfile.MaxSize) // an unreadable file has no administrator's token
		token = client.TokenOf(text)
	}
	if bytes.HasPrefix(token.Reveal(), []byte(dsv.AdminPrefix)) {
		a.WarnIfReadable(a.Settings.TokenFile)
		a.Note("note: giving an admin token as the ordinary token is deprecated. Use --admin-token-file")
		a.AdoptedAdmin = token
	}
}
