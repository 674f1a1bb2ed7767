package relay

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"html"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/project"
	"github.com/dsvault/dsv/internal/ctl/run"
)

// tokenCheckTime is how long a new link waits for the cluster to accept the token.
const tokenCheckTime = 3 * time.Second

// uiRun is one run of dsvctl ui.
type uiRun struct {
	app       *cmdutil.App
	port      uint16
	noBrowser bool
}

// NewCommand returns the command dsvctl ui.
func NewCommand(a *cmdutil.App) *cobra.Command {
	u := &uiRun{app: a}
	cmd := a.Remote(&cobra.Command{
		Use: "ui", Short: "Open the web console, signed in", Args: cmdutil.Args(0, 0),
		Long: `Serve the web console on 127.0.0.1 until Ctrl-C, and open it in the browser, or
in the program that BROWSER names. dsvctl passes the console's requests on to
any node that answers. So the browser needs neither your token nor the
cluster's CA.

In a project, the pages also know the layers of its environments.

With an end-to-end context it shows and edits protected secrets, and no node sees
a value. The audit log, tokens and the cluster's state need an ordinary context.

The printed link signs in one tab, and is valid for two minutes. Press Enter for
another link.`,
		Example: `  dsvctl ui
  dsvctl ui --no-browser --port 8480   # behind ssh -L 8480:127.0.0.1:8480`,
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error { return u.run(cmd.Context(), c) })
	cmd.Flags().Uint16Var(&u.port, "port", 0, "port on 127.0.0.1 (default: a free one)")
	cmd.Flags().BoolVar(&u.noBrowser, "no-browser", false, "only print the link")
	return cmd
}

func (u *uiRun) run(ctx context.Context, c *client.Client) error {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(u.port))))
	if err != nil {
		return fmt.Errorf("cannot serve the console; choose another --port: %w", err)
	}
	defer listener.Close()
	environments := lists.Map(u.app.Settings.Environments(), func(e project.Environment) Environment {
		return Environment{Name: e.Name, Layers: e.Namespaces, Elsewhere: !u.app.Settings.SharesCluster(e)}
	})
	console := New(listener.Addr().String(), strings.TrimPrefix(u.app.ClusterName(), "the cluster "), c, environments...)
	console.answerQuestions(u.app)
	link := console.NewLink()
	u.app.Waiting.Stop()
	u.app.Note("The console acts as %s in %s.", me.Name, u.app.ClusterName())
	u.app.Note("A link works once: Enter prints another, and Ctrl-C ends the console.")
	fmt.Fprintln(u.app.Stdout, link)
	if !u.noBrowser {
		remove := u.openPrivately(link)
		defer remove()
	}
	run.KeepRunningInBackground()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go u.printLinks(ctx, console, end) // A read of standard input cannot be interrupted, so this ends with the process.

	server := &http.Server{Handler: console, ReadHeaderTimeout: 10 * time.Second}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	if err := context.Cause(ctx); dsv.KindOf(err) == dsv.KindUnauthenticated {
		return err
	}
	return nil
}

// printLinks prints a link for each line of standard input. If the cluster no longer accepts the token, no link can
// work, so it ends the command with that error.
func (u *uiRun) printLinks(ctx context.Context, console *Relay, end context.CancelCauseFunc) {
	for lines := bufio.NewScanner(u.app.Stdin); lines.Scan(); {
		patience, cancel := context.WithTimeout(ctx, tokenCheckTime)
		_, err := console.cluster.WhoAmI(patience)
		cancel()
		if dsv.KindOf(err) == dsv.KindUnauthenticated {
			end(err)
			return
		}
		console.refused.Store(false)
		fmt.Fprintln(u.app.Stdout, console.NewLink())
	}
}

// openPrivately takes the browser to link through a private file, because other users can read a command line.
// If that fails, the user opens the link.
func (u *uiRun) openPrivately(link string) (remove func()) {
	dir, err := disk.MkdirPrivate("", "dsv-ui-")
	if err != nil {
		return func() {}
	}
	file := filepath.Join(dir, "console.html")
	page := `<!doctype html><meta http-equiv="refresh" content="0;url=` + html.EscapeString(link) + `">`
	if os.WriteFile(file, []byte(page), 0o600) == nil {
		run.OpenBrowser(u.app.Getenv, file)
	}
	return func() { _ = disk.RemoveAll(dir) }
}
