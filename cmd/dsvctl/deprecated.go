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

// trimFlag adds --trim. It is not marked as deprecated for cobra, whose warning would go to standard output.
func (o *inputOptions) trimFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.trim, "trim", false,
		"deprecated: drop one final line end from any value; a single line loses it anyway")
}

// adoptAdminToken lets an administrator's token sign that was given as the ordinary token, if no
// other signer is named. The token is not sent.
func (a *app) adoptAdminToken() {
	if a.adminPath() != "" {
		return
	}
	token := a.set.token
	if info, err := os.Stat(a.set.TokenFile); err == nil && info.Mode().IsRegular() {
		text, _ := textfile.ReadBytes(a.set.TokenFile, textfile.MaxSize) // an unreadable file has no administrator's token
		token = client.TokenOf(text)
	}
	if bytes.HasPrefix(token.Reveal(), []byte(dsv.AdminPrefix)) {
		a.warnIfReadable(a.set.TokenFile)
		a.note("note: giving an admin token as the ordinary token is deprecated. Use --admin-token-file")
		a.adoptedAdmin = token
	}
}
