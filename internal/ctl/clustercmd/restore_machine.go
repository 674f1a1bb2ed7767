package clustercmd

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/machine"
)

// NewInspect returns the hidden command that reports to dsvctl restore --install what this machine has. Its input is
// the machine's bundle.
func NewInspect(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{Use: machine.InspectCommand, Args: cmdutil.Args(0, 0)}
	return onThisMachine(a, c, func(m *machine.Machine, _ []string) error {
		b, err := ReadBundle(a, "-")
		if err != nil {
			return err
		}
		defer b.Wipe()
		found, err := m.Inspect(c.Context(), b)
		if err != nil {
			return err
		}
		return json.NewEncoder(a.Stdout).Encode(found)
	})
}

// NewReceive returns the hidden command that stores the backup which dsvctl restore --install sends to this machine's
// node.
func NewReceive(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{Use: machine.ReceiveCommand + " SHA256", Args: cmdutil.Args(1, 1)}
	return onThisMachine(a, c, func(m *machine.Machine, list []string) error { return m.ReceiveBackup(a.Stdin, list[0]) })
}

// onThisMachine makes run the body of a hidden command, which another dsvctl calls through SSH.
func onThisMachine(a *cmdutil.App, c *cobra.Command, run func(*machine.Machine, []string) error) *cobra.Command {
	c.Hidden = true
	root := c.Flags().String("root", "/", "directory to use as the machine's root")
	c.RunE = func(_ *cobra.Command, list []string) error {
		a.Waiting.Stop()
		m, err := ThisMachine(a, *root)
		if err != nil {
			return err
		}
		return run(m, list)
	}
	return c
}
