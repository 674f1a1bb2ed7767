// Command dsvkeeper runs a keeper, which holds one share of each node's root key. It is a program of its own so that one
// can read all the code that runs beside the shares: begin at package daemon, and go on to keeper.Server.
package main

import (
	"os"

	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/keys/keeper/daemon"
	"github.com/dsvault/dsv/internal/process"
)

func main() {
	root := daemon.Command("dsvkeeper", process.CatchHangups())
	root.CompletionOptions.DisableDefaultCmd = true
	process.AddVersion(root, version.Software())
	os.Exit(process.Main(root))
}
