// Command dsvnode runs the processes of a cluster: a node, a keeper, the
// embedded broker, or all of them in one process for development.
//
// This package only parses flags and loads the configuration. `dsvnode serve` goes on in node.Serve, and the comment of
// package internal/node shows the way of a request.
package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/flags"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/keys/keeper/daemon"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/process"
)

func main() { os.Exit(process.Main(newRoot(process.CatchHangups()))) }

func newRoot(h process.Hangups) *cobra.Command {
	root := &cobra.Command{Use: "dsvnode", Short: "The processes of a DSV cluster"}
	root.AddCommand(
		serveCommand(h),
		bootstrapCommand(),
		daemon.Command("keeper", h),
		brokerCommand(h),
		watchdogCommand(),
		devCommand(h),
		probeCommand(),
	)
	process.AddVersion(root, version.Software()+"\n"+node.Badger().String())
	flags.Adopt(root)
	return root
}
