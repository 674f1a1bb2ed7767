package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Program returns the path of one of the cluster's programs.
func (c *Cluster) Program(name string) string {
	return filepath.Join(c.opt.Bin, name)
}

// Use makes later commands, and later starts of all processes, run the programs of another folder.
func (c *Cluster) Use(bin string) {
	c.opt.Bin = bin
	for _, p := range slices.Concat(c.nodes, c.keepers) {
		p.Use(bin)
	}
	if c.broker != nil {
		c.broker.Use(bin)
	}
}

// Ctl returns a dsvctl command of the operator that is ready to run.
func (c *Cluster) Ctl(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.Program("dsvctl"), args...)
	cmd.Env = append(os.Environ(), "DSV_ADDR="+strings.Join(c.Endpoints(), ","), "DSV_CA="+c.lay.CACert(), "DSV_TOKEN_FILE="+c.lay.Token(), "DSV_ADMIN_TOKEN_FILE="+c.lay.AdminToken())
	return cmd
}

// init runs `dsvctl init` or `dsvctl restore` on the directory of the cluster.
func (c *Cluster) init(ctx context.Context, verb string, args ...string) error {
	out, err := c.run(ctx, append([]string{verb, "--dir", c.lay.Dir}, args...))
	if err != nil {
		return fmt.Errorf("dsvctl %s: %w\n%s", verb, err, out)
	}
	c.initOutput += string(out)
	return nil
}

func (c *Cluster) run(ctx context.Context, args []string) ([]byte, error) {
	if c.opt.Run != nil {
		return c.opt.Run(c.Ctl(ctx, args...))
	}
	return c.Ctl(ctx, args...).CombinedOutput()
}
