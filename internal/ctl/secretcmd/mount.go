package secretcmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

const mountRights = `The token needs the read, list, create, update and destroy rights on all secrets
in and below PATH.`

// NewMount returns the command dsvctl mount.
func NewMount(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("mount", "Record the KV mounts that Vault's clients see",
		mountCreate(a), mountList(a), mountShow(a), mountUpdate(a), mountDelete(a))
}

// onMount makes a command whose one argument is the path of a mount.
func onMount(a *cmdutil.App, cmd *cobra.Command, run func(context.Context, *client.Client, dsv.Namespace) error) *cobra.Command {
	cmd.Args = cmdutil.Args(1, 1)
	cmd.ValidArgsFunction = lookup.CompleteNamespaces(a)
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		path, err := dsv.ParseNamespace(strings.Trim(cmdutil.BareNamespace(list[0]), "/"))
		if err != nil {
			return err
		}
		err = run(cmd.Context(), c, path)
		if dsv.CodeOf(err) != dsv.CodeProtected {
			return err
		}
		// The route's refusal advises end-to-end mode, which has no mounts either. It stands if the prefixes are unknown.
		me, _ := c.WhoAmI(cmd.Context())
		return cmp.Or(auth.WithoutExplained(auth.CheckMount(me.Protected, path)), err)
	})
}

func mountCreate(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create PATH", Short: "Record a namespace as a KV mount",
		Long: `Record a namespace as a KV mount.

Vault's clients need this for a mount with a slash in its name, for KV version 1
and for --plain-values. It moves no secret, and grants no right. A mount over
existing secrets is "adopted", which means that deleting it does not destroy them.

` + mountRights,
		Example: "  dsvctl mount create kv/prod\n  dsvctl mount create legacy --kv-version 1 --adopt",
	}
	given := mountFlags(cmd)
	return onMount(a, cmd, func(ctx context.Context, c *client.Client, path dsv.Namespace) error {
		settings, err := given()
		if err != nil {
			return err
		}
		mount, err := c.CreateMount(ctx, path, settings)
		if err != nil {
			return err
		}
		return printMount(a, mount)
	})
}

func mountUpdate(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "update PATH", Short: "Change a mount's settings, or raise its version",
		Long:    "Change the settings that are given. No secret moves.\n\n" + mountRights,
		Example: "  dsvctl mount update legacy --kv-version 2\n  dsvctl mount update shop --plain-values",
	}
	given := mountFlags(cmd)
	return onMount(a, cmd, func(ctx context.Context, c *client.Client, path dsv.Namespace) error {
		change, err := given()
		if err != nil {
			return err
		}
		if change == (dsv.MountChange{}) {
			return cmdutil.Usage("give a setting to change")
		}
		mount, err := c.UpdateMount(ctx, path, change)
		if err != nil {
			return err
		}
		return printMount(a, mount)
	})
}

// mountFlags adds the flags for the settings of a mount. The function that it returns gives those that were set.
func mountFlags(cmd *cobra.Command) func() (dsv.MountChange, error) {
	var change dsv.MountChange
	flags := cmd.Flags()
	flags.Int64Var(&change.Version, "kv-version", 0, "version of the KV engine, 1 or 2; a new mount has 2")
	flags.BoolVar(&change.Adopt, "adopt", false, "keep the secrets when the mount is deleted; required for KV version 1 over existing secrets")
	plain := flags.Bool("plain-values", false, `store a new entry whose only field is "value" as plain text, and not as a JSON object`)
	description := flags.String("description", "", "what the mount is for")
	usual := flags.Duration("default-lease", 0, "clients of version 1 read an entry again after this time; 0 is 32d")
	longest := flags.Duration("max-lease", 0, "upper limit for the default lease; 0 is no limit")
	return func() (dsv.MountChange, error) {
		switch {
		case flags.Changed("kv-version") && change.Version != 1 && change.Version != 2:
			return change, cmdutil.Usage("--kv-version must be 1 or 2")
		case flags.Changed("adopt") && !change.Adopt:
			return change, cmdutil.Usage("--adopt cannot be turned off again")
		case min(*usual, *longest) < 0, *usual%time.Second != 0, *longest%time.Second != 0:
			return change, cmdutil.Usage("a lease time must be whole seconds, and not negative")
		}
		if flags.Changed("plain-values") {
			change.PlainValues = plain
		}
		if flags.Changed("description") {
			change.Description = description
		}
		if flags.Changed("default-lease") {
			change.DefaultLeaseSeconds = new(int64(*usual / time.Second))
		}
		if flags.Changed("max-lease") {
			change.MaxLeaseSeconds = new(int64(*longest / time.Second))
		}
		return change, nil
	}
}

func mountShow(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "show NS", Short: "Show the mount that contains a namespace",
		Example: "  dsvctl mount show kv/prod",
	}
	return onMount(a, cmd, func(ctx context.Context, c *client.Client, ns dsv.Namespace) error {
		mount, err := c.Mount(ctx, ns)
		if err != nil {
			return err
		}
		return printMount(a, mount)
	})
}

func mountList(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [NS]", Short: "List the recorded mounts in which the token has a right", Args: cmdutil.Args(0, 1),
		Example:           "  dsvctl mount list",
		ValidArgsFunction: lookup.CompleteNamespaces(a),
	}
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		mounts, err := c.Mounts(cmd.Context(), strings.Trim(cmdutil.BareNamespace(cmp.Or(list...)), "/"))
		if err != nil {
			return err
		}
		return a.Print(dsv.Mounts{Mounts: mounts}, func(w io.Writer) { mountRows(w, mounts...) })
	})
}

func mountDelete(a *cmdutil.App) *cobra.Command {
	var keep bool
	var q cmdutil.Question
	cmd := &cobra.Command{
		Use: "delete PATH", Short: "Purge the secrets of a mount, and disable it",
		Example: "  dsvctl mount delete legacy --keep-secrets",
		Long: `Purge all secrets in and below a mount, and disable it. After a failure, run it
again. An adopted mount must be empty, unless --keep-secrets is given. If one of
its secrets is locked, nothing is purged.

` + mountRights,
	}
	q.Register(a, cmd)
	cmd.Flags().BoolVar(&keep, "keep-secrets", false, "only disable the mount, and leave its secrets as they are")
	return onMount(a, cmd, func(ctx context.Context, c *client.Client, path dsv.Namespace) error {
		mount, err := c.Mount(ctx, path)
		if err != nil {
			return err
		}
		if mount.Path != path.String() {
			return cmdutil.Usage(path.String() + " is not a mount: it is inside the mount " + mount.Path)
		}
		disable := c.Unmount
		if !keep {
			disable = c.DeleteMount
			if err := a.AnnounceTreeChange(ctx, c, path.String()); err != nil {
				return err
			}
			if err := confirmMountPurge(ctx, q, c, path, mount.Adopted); err != nil {
				return err
			}
		}
		if err := disable(ctx, path); err != nil {
			return err
		}
		mount.Disabled = true
		return a.Print(mount, func(w io.Writer) { output.Row(w, "the mount "+mount.Path+" is disabled") })
	})
}

// confirmMountPurge says how many secrets a mount has, and asks. It fails if they have changed during the question.
func confirmMountPurge(ctx context.Context, q cmdutil.Question, c *client.Client, path dsv.Namespace, isAdopted bool) error {
	const effect = "purging the secrets of a mount in %s cannot be undone"
	a := q.App
	if isAdopted { // The nodes refuse unless it is empty.
		return q.Ask(path.String(), effect, a.ClusterName())
	}
	list := func() ([]dsv.Name, error) {
		names, err := lookup.Names(ctx, a, c, path.String(), true, dsv.ListOptions{Deleted: true, SyncMarks: true})
		return slices.DeleteFunc(names, func(n dsv.Name) bool { return n.Purged }), err
	}
	shown, err := list()
	if err != nil {
		return err
	}
	a.Note("this purges %s in and below %s, whichever API wrote them; to keep them, give --keep-secrets", output.Pluralize(len(shown), "secret"), path)
	if err := q.Ask(path.String(), effect, a.ClusterName()); err != nil || q.IsWaived() {
		return err
	}
	now, err := list()
	if err == nil && !slices.Equal(shown, now) {
		return dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, "the secrets of "+path.String()+" have changed meanwhile, so nothing was purged")
	}
	return err
}

func printMount(a *cmdutil.App, mount dsv.Mount) error {
	for _, warning := range mount.Warnings {
		a.Note("WARNING: %s", warning)
	}
	return a.Print(mount, func(w io.Writer) { mountRows(w, mount) })
}

func mountRows(w io.Writer, mounts ...dsv.Mount) {
	lease := func(seconds int64) string {
		if seconds == 0 {
			return "-"
		}
		return (time.Duration(seconds) * time.Second).String()
	}
	output.Row(w, "PATH", "KV VERSION", "ADOPTED", "DEFAULT LEASE", "MAX LEASE", "PLAIN VALUES", "DESCRIPTION")
	for _, m := range mounts {
		output.Row(w, m.Path, strconv.FormatInt(m.Version, 10), strconv.FormatBool(m.Adopted),
			lease(m.DefaultLeaseSeconds), lease(m.MaxLeaseSeconds), strconv.FormatBool(m.StoresPlainValues()), m.Description)
	}
}
