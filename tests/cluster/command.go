package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Build compiles dsvnode and dsvctl into a folder. The flags are for `go build`.
func Build(ctx context.Context, dir string, flags ...string) error {
	mod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"build"}, flags, []string{"-o", dir + string(filepath.Separator), "./cmd/..."})...)
	cmd.Dir = filepath.Dir(string(bytes.TrimSpace(mod)))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

// Ctl is a dsvctl of the operator, ready to run.
func (c *Cluster) Ctl(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(c.opt.Bin, "dsvctl"), args...)
	cmd.Env = append(os.Environ(), "DSV_ADDR="+strings.Join(c.Endpoints(), ","), "DSV_CA="+c.lay.CACert(), "DSV_TOKEN_FILE="+c.lay.Token(), "DSV_ADMIN_TOKEN_FILE="+c.lay.AdminToken())
	return cmd
}

// init runs `dsvctl init` or `dsvctl restore` on the directory of the cluster.
func (c *Cluster) init(ctx context.Context, verb string, args ...string) error {
	out, err := c.run(ctx, append([]string{verb, "--dir", c.lay.Dir}, args...))
	if err != nil {
		return fmt.Errorf("dsvctl %s: %w\n%s", verb, err, out)
	}
	c.told += string(out)
	return nil
}

func (c *Cluster) run(ctx context.Context, args []string) ([]byte, error) {
	if c.opt.Run != nil {
		return c.opt.Run(c.Ctl(ctx, args...))
	}
	return c.Ctl(ctx, args...).CombinedOutput()
}
