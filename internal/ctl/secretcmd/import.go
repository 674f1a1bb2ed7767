package secretcmd

import (
	"cmp"
	"context"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/migrate/legacy"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

type importOptions struct {
	secretio.InputOptions
	storeOptions
	except      []string
	format      string
	literal     bool
	history     bool
	mounts      bool
	sourceToken string
	sync        syncOptions
}

// newImport returns the command dsvctl secret import.
func newImport(a *cmdutil.App) *cobra.Command {
	var o importOptions
	cmd := a.Remote(&cobra.Command{
		Use: "import FILE|FOLDER|vault:MOUNT[/PATH]|dsv:CONTEXT[/NS]|-", Args: cmdutil.Args(1, 1),
		Short: "Store the secrets of a file, a folder, Vault or another DSV",
		Long: `Store the secrets of a source in the namespace and below it. If one secret
cannot be stored, none is. An interrupted run can be repeated: secrets that
already have the same value are skipped. The token needs the read and create
rights.

Sources:
  a file, -       JSON, YAML, TOML, INI, CSV, .env, Java properties or an option
                  file of MySQL, in UTF-8 or UTF-16. The format is detected from
                  the content. Each value is a secret. Objects, sections and the
                  A:B of a name A:B:C become sub-namespaces. To keep using a .env
                  file, see env encrypt.
                  In the CSV of a password manager, folders become namespaces,
                  TITLE has the password, and TITLE.username and the like have
                  the rest. --format csv:name=TITLE,value=TITLE chooses columns.
                  Of the JSON or YAML that Kubernetes, AWS, Google Cloud, Azure,
                  Doppler, Infisical or bao kv get prints, only the secrets are
                  taken; --format json:plain or yaml:plain takes each value.
                  Output with unknown fields needs json:loose or yaml:loose.
  a folder        Each file is a secret, byte for byte. Folders are
                  sub-namespaces. Name each hidden file with --except or
                  --allow. Those of git and of the system are left out.
  vault:          The newest version of each entry of a KV engine (version 1
                  or 2) is one secret: a JSON object of its fields.

With --history, all versions are imported, into names that have no versions here
yet. The source is vault:, or the directory of a running cluster of release 0.1,
whose namespaces stay as they are unless -n is given. The token needs the
import, history and read rights. The names are checked first; then the secrets
are imported one by one, and an interrupted run can be repeated. At the end both
sides are compared, and exit code 5 means that they differ.

With --history and dsv:CONTEXT, another cluster's secrets are imported with
their labels, limits and mounts, into the same namespaces unless -n is given. A
later run imports only what has changed; deletions and destroys need --prune. It
refuses a secret that was written or purged here, and exit code 5 means that the
sides still differ. Both tokens need list, read and history, and this cluster's
also import, create, update and destroy.

With --mounts, the source's mount is recorded as adopted: see dsvctl mount. A
path above mounts, or vault: alone, imports each KV mount below it in turn. The
token also needs the list, update and destroy rights.

Vault is reached with VAULT_ADDR, VAULT_TOKEN (or ~/.vault-token), VAULT_CACERT
(or VAULT_CACERT_BYTES) and VAULT_NAMESPACE, or the same variables with BAO_. If
Vault is unavailable, requests are retried for 30 s (90 s under a rate limit);
--timeout changes that.

Files and values encrypted by sops, dotenvx, Ansible Vault, Rails or a similar
tool are refused. Decrypt them first; a pipe keeps the plaintext off the disk.
A value like op://… or ${NAME}, which only points to a secret, is refused too.
To store such a value as it is, name it with --allow.`,
		Example: "  dsvctl secret import -n team-a vault:secret/team-a --dry-run\n  dsvctl secret import -n team-a/app secrets.json\n" +
			"  dsvctl secret import -n secret vault:secret --history\n" +
			"  dsvctl secret import -n / vault: --history --mounts\n" +
			"  dsvctl secret import --context new dsv:old --history\n" +
			"  sops -d --output-type json secrets.yaml | dsvctl secret import -n team-a/app -",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ctx, from := cmd.Context(), list[0]
		if cluster, found := strings.CutPrefix(from, "dsv:"); found {
			return o.importCluster(ctx, a, c, cluster)
		}
		ns, err := o.namespace(a, from)
		if err != nil {
			return err
		}
		if o.mounts {
			return o.importMounts(ctx, a, c, from, ns)
		}
		return o.importOne(ctx, a, c, from, ns)
	})
	o.storeOptions.register(cmd)
	o.sync.register(cmd)
	cmd.Flags().StringSliceVar(&o.except, "except", nil, "leave out these names or patterns, like 'DB_*', sub/namespace:KEY, or sub/ for a subtree")
	cmd.Flags().BoolVar(&o.literal, "literal", false, "store ambiguous values of a .env, INI or CSV file as they are written, and list them")
	cmd.Flags().StringVar(&o.format, "format", "", "format of the file: "+strings.Join(transfer.Formats, ", ")+" (default: by its content)")
	lookup.CompleteWords(cmd, "format", transfer.Formats...)
	o.AllowEmptyFlag(cmd)
	o.AllowEncryptedFlag(cmd)
	cmd.Flags().BoolVar(&o.history, "history", false, "import all versions with their numbers, times, deletions and authors")
	cmd.Flags().BoolVar(&o.mounts, "mounts", false, "record the KV mounts of the source, so that Vault's clients find their entries")
	cmd.Flags().StringVar(&o.sourceToken, "source-token-file", "", "token for the source cluster (default: its context's, or operator.token in its directory)")
	for _, other := range []string{"update", "format", "literal"} {
		cmd.MarkFlagsMutuallyExclusive("history", other)
	}
	return o.question.Register(a, cmd)
}

// importOne imports one source into a namespace.
func (o *importOptions) importOne(ctx context.Context, a *cmdutil.App, c *client.Client, from, ns string) error {
	in := &transfer.Importer{
		Namespace: ns, Except: o.except, Format: o.format, Literal: o.literal, AllowEmpty: o.AllowEmpty,
		DropDeleted: o.sync.dropDeleted, Guard: o.Guard(), Note: a.Note,
	}
	if !o.mounts {
		defer in.WarnOfMount(ctx, c) // It comes last, where it is seen.
	}
	if o.history {
		return o.importHistory(ctx, a, c, in, from)
	}
	if err := o.read(ctx, a, in, from); err != nil {
		return err
	}
	return o.store(ctx, a, c, in, from)
}

// namespace returns where the secrets go, and refuses flags that do not fit the source.
func (o *importOptions) namespace(a *cmdutil.App, from string) (_ string, err error) {
	switch isLegacy := legacy.IsDirectory(from); {
	case o.sync.given():
		return "", cmdutil.Usage("--prune, --revive and --verify are for a source dsv:CONTEXT")
	case o.sync.dropDeleted && !o.history:
		return "", cmdutil.Usage("--drop-deleted-versions needs --history")
	case isLegacy && !o.history: // Read as a folder, it would import the nodes' keys and stores.
		return "", cmdutil.Usage(from + " is a directory of release 0.1: give --history to import its secrets")
	case isLegacy: // DSV_NAMESPACE must not move a whole cluster below one namespace.
		a.Settings.Namespace = cmp.Or(a.FlagNamespace(), "/")
	case o.sourceToken != "":
		return "", cmdutil.Usage("--source-token-file is for the directory of a cluster of release 0.1, or for dsv:CONTEXT")
	}
	if a.Settings.Namespace != "/" {
		_, err = a.Namespace()
	}
	return strings.Trim(a.Settings.Namespace, "/"), err
}

// read collects the secrets of a folder, of Vault or of a file.
func (o *importOptions) read(ctx context.Context, a *cmdutil.App, in *transfer.Importer, from string) error {
	info, _ := os.Stat(from) // readFile reports a file that is missing.
	isFolder := info != nil && info.IsDir()
	path, isVault := strings.CutPrefix(from, "vault:")
	switch {
	case !isFolder && !isVault:
		return o.readFile(ctx, a, in, from)
	case o.format != "":
		return cmdutil.Usage("--format is for a file, and " + from + " is not a file")
	case isFolder:
		return terminal.AwaitWork(ctx, func() error { return in.ReadFolder(from) })
	}
	source, err := lookup.VaultClient(a)
	if err != nil {
		return err
	}
	return in.ReadVault(ctx, source, path)
}

func (o *importOptions) readFile(ctx context.Context, a *cmdutil.App, in *transfer.Importer, name string) error {
	if o.format != "" && !secretfile.Format(o.format).IsCSV() && !slices.Contains(transfer.Formats, o.format) {
		return cmdutil.Usage("--format must be one of " + strings.Join(transfer.Formats, ", ") + ", or " + secretfile.ColumnsUsage)
	}
	o.Screen = func(r io.Reader) io.Reader { return secretfile.CheckingReader(r, name, secretfile.Format(o.format)) }
	text, err := o.InputText(ctx, a, name, "a file of names and values", secretfile.MaxSize)
	if err != nil {
		return err
	}
	return terminal.AwaitWork(ctx, func() error {
		defer text.Wipe()
		return in.ReadFile(name, text.Reveal())
	})
}

// store stores what was read.
func (o *importOptions) store(ctx context.Context, a *cmdutil.App, c *client.Client, in *transfer.Importer, from string) error {
	all, objects, err := in.Result(from)
	if err != nil {
		return err
	}
	in.WarnOfLimits(ctx, c)
	return o.storeAll(ctx, a, c, from, in.Namespace, all, objects)
}
