// Package envcmd implements dsvctl env, which works on .env files.
package envcmd

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// New returns the command dsvctl env.
func New(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("env", "Store what a .env file holds, and render it back", envRender(a), envEncrypt(a), envCheck(a), envDiff(a), envEdit(a))
}

const projectHelp = `

Without FILE, the command takes the project's template: see dsvctl setup.`

const layersHelp = `

In an environment, each secret comes from the last layer that has it: see
dsvctl ns inherit.`

const storingLayersHelp = layersHelp + " Writes always go to the last layer."
