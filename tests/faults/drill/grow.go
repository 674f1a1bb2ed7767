package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

var oldBin = flag.String("old-bin", "", "folder with the programs of another release, from which the drill grow moves")

// sidesDiffer is the exit code of an import after which the source has more or less than the target.
const sidesDiffer = 5

// growth is the drill grow. Its own cluster is the old one until the last step.
type growth struct {
	*drill
	target *client.Client
}

// grow: a cluster of four nodes moves to one of five, as docs/operate/grow.md says.
func (d *drill) grow() {
	g := &growth{drill: d}
	fresh := d.options
	fresh.Dir = filepath.Join(d.dir, "new")
	fresh.Logs = filepath.Join(d.options.Logs, "new")
	d.options.Nodes = 4
	d.options.Quorum = dsv.Quorum{N: 4, K: 2, W: 3}
	d.options.Bin = cmp.Or(*oldBin, d.options.Bin)
	d.Step("four nodes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("five new nodes are up, and each cluster has a context", func(ctx context.Context) error { return g.startNew(ctx, fresh) })
	d.Step("roles move", g.moveAccess)
	d.Step("a narrow token brings its part, and may not prune", g.narrowImport)
	d.Step("an import is killed", g.killedImport)
	d.Step("imports run while secrets are written, deleted, destroyed and purged", g.importsUnderLoad)
	d.Step("the writers have stopped, and the last import runs", g.lastImport)
	d.Step("the old cluster's log is lost and rebuilt, and imports go on", g.rebuildOld)
	d.Step("every version is the same on both sides", g.compareVersions)
	d.Step("the old cluster is off", func(context.Context) error {
		g.target.Close()
		old := d.c
		d.c, d.successor = d.successor, nil
		return errors.Join(old.Close(), d.connect())
	})
	d.Step("secrets are stored in the new one", d.store(100))
}

// dsvctl runs a command with the drill's contexts, and requires one of some exit codes.
func (g *growth) dsvctl(ctx context.Context, codes []int, args ...string) (string, error) {
	cmd := g.successor.Ctl(ctx, args...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + filepath.Join(g.dir, "config")}
	out, err := cmd.CombinedOutput()
	if !slices.Contains(codes, cmd.ProcessState.ExitCode()) {
		return "", fmt.Errorf("dsvctl %s ends with %v, want %v: %s", args, err, codes, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (g *growth) do(ctx context.Context, args ...string) error {
	_, err := g.dsvctl(ctx, []int{0}, args...)
	return err
}

func importArgs(flags ...string) []string {
	return append([]string{"secret", "import", "--context", "new", "dsv:old", "--history"}, flags...)
}

func (g *growth) startNew(ctx context.Context, o cluster.Options) (err error) {
	if err := os.MkdirAll(o.Logs, 0o700); err != nil {
		return err
	}
	if g.successor, err = cluster.Start(ctx, o); err != nil {
		return err
	}
	g.target, err = g.successor.Client(0, 1, 2, 3, 4)
	for name, c := range map[string]*cluster.Cluster{"old": g.c, "new": g.successor} {
		l := c.Layout()
		err = errors.Join(err, g.do(ctx, "context", "add", name, "--addr", strings.Join(c.Endpoints(), ","),
			"--ca", l.CACert(), "--token-file", l.Token(), "--admin-token-file", l.AdminToken()))
	}
	return err
}

func (g *growth) moveAccess(ctx context.Context) error {
	file := filepath.Join(g.dir, "access.yaml")
	apply := func(to, text string) (exported string, _ error) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return "", err
		}
		if err := g.do(ctx, "access", "apply", "--context", to, file); err != nil {
			return "", err
		}
		return g.dsvctl(ctx, []int{0}, "access", "export", "--context", to)
	}
	want, err := apply("old", `
roles: {part: {rules: [{prefix: drill/a, verbs: [list, read, history]}]}}
issuers: {ci: {url: "https://ci.invalid"}}
bindings: {ci/deploy: {role: part, subject: deploy}}`)
	if err != nil {
		return err
	}
	got, err := apply("new", want)
	if err == nil && (got != want || !strings.Contains(got, "ci/deploy")) {
		err = fmt.Errorf("the new cluster has\n%s\nand the old one\n%s", got, want)
	}
	return err
}

func (g *growth) narrowImport(ctx context.Context) error {
	token := filepath.Join(g.dir, "part.token")
	if err := g.do(ctx, "token", "create", "--context", "old", "--name", "part", "--role", "part", "--out", token); err != nil {
		return err
	}
	said, err := g.dsvctl(ctx, []int{sidesDiffer}, importArgs("--source-token-file", token)...)
	if err != nil || !strings.Contains(said, "only a part") {
		return fmt.Errorf("no warning: %v %s", err, said)
	}
	err = g.do(ctx, importArgs("--source-token-file", token, "--prune", "--yes")...)
	if err == nil || !strings.Contains(err.Error(), "may list all") {
		return fmt.Errorf("--prune is not refused: %v", err)
	}
	return nil
}

func (g *growth) killedImport(ctx context.Context) error {
	running, kill := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- g.do(running, importArgs()...) }()
	err := cluster.Retry(ctx, time.Minute, func() error {
		page, err := g.target.Namespaces(ctx, nil)
		if len(page.Namespaces) < 4 {
			return cmp.Or(err, errors.New("too little has come"))
		}
		return nil
	})
	kill()
	if <-ended == nil {
		return errors.New("it has ended before the kill")
	}
	return err
}

func (g *growth) importsUnderLoad(ctx context.Context) (err error) {
	stop := make(chan struct{})
	ended := make(chan error)
	go func() { ended <- g.churn(ctx, stop) }()
	for run := 0; run < 3 && err == nil; run++ {
		_, err = g.dsvctl(ctx, []int{0, sidesDiffer}, importArgs()...)
	}
	close(stop)
	return errors.Join(err, <-ended)
}

func (g *growth) lastImport(ctx context.Context) error {
	said, err := g.dsvctl(ctx, []int{0}, importArgs("--prune", "--yes")...)
	g.Note("%s", said)
	return err
}

func (g *growth) rebuildOld(ctx context.Context) error {
	if err := g.c.LoseLog(ctx); err != nil {
		return err
	}
	if err := g.refused(dsv.CodeLogUnavailable)(ctx); err != nil {
		return err
	}
	if out, err := g.rebuilding(ctx, "--newest").CombinedOutput(); err != nil {
		return fmt.Errorf("dsvctl log rebuild: %w: %s", err, out)
	}
	if err := g.healthy(ctx); err != nil {
		return err
	}
	for range 30 {
		if err := g.changeOne(ctx); err != nil {
			return err
		}
	}
	return g.lastImport(ctx)
}
