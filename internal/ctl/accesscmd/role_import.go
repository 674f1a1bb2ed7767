package accesscmd

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/vaultpolicy"
)

const roleImportHelp = `Turn the policies of Vault or OpenBao into a file for dsvctl access apply.
It changes neither Vault nor the cluster.

With vault:, it reads the server in VAULT_ADDR: its KV mounts, its policies, and
its roles for JWT and Kubernetes logins. Otherwise it reads files or folders of
HCL or JSON, and --mount names their KV mounts.

The report lists what was left out, and any extra access, where DSV would allow
more than Vault did. The file is written only if --accept names each kind of
extra access in the report. For each AppRole, the report has the dsvctl token
create that replaces it.`

type roleImport struct {
	vaultpolicy.Options
	mounts, mountsV1 []string
	sets, accept     []string
	namespace, out   string
	overwrite        bool
}

func roleImportCommand(a *cmdutil.App) *cobra.Command {
	var o roleImport
	cmd := &cobra.Command{
		Use: "import {vault: | FILE...} --out FILE", Short: "Turn Vault's policies into an access file", Long: roleImportHelp,
		Example: `  dsvctl role import vault: --out access.yaml --accept read,list
  dsvctl role import policies/ --mount secret --mount-v1 legacy --out access.yaml`,
		Args: cmdutil.Args(1, math.MaxInt),
		RunE: func(cmd *cobra.Command, list []string) error { return o.run(a, cmd, list) },
	}
	f := cmd.Flags()
	f.StringVar(&o.out, "out", "", "the access file to write")
	f.BoolVar(&o.overwrite, "overwrite", false, "replace that file if it exists")
	f.StringSliceVar(&o.accept, "accept", nil, "kinds of extra access to accept: "+strings.Join(excessKinds(), ", "))
	f.StringSliceVar(&o.mounts, "mount", nil, "for files: a mount of KV version 2; repeat for more")
	f.StringSliceVar(&o.mountsV1, "mount-v1", nil, "for files: a mount of KV version 1; repeat for more")
	f.StringVar(&o.namespace, "vault-namespace", "", "for files: the namespace of Vault that has them")
	f.StringArrayVar(&o.sets, "set", nil, "POLICY,POLICY,… that one token has together; repeat for more")
	f.StringToStringVar(&o.Variables, "var", nil, "NAME=TEMPLATE: turn this template of a Vault policy into the variable {NAME}")
	f.StringToStringVar(&o.IssuerURLs, "issuer-url", nil, "MOUNT=URL: the iss claim of a login's JWTs, if Vault does not know it")
	f.StringToStringVar(&o.KeysFiles, "keys-file", nil, "MOUNT=FILE: the public keys for a login's JWTs")
	f.StringToStringVar(&o.Audiences, "audience", nil, "MOUNT=AUDIENCE: the audience for Vault roles that have none")
	lookup.CompleteWords(cmd, "accept", excessKinds()...)
	return cmd
}

func excessKinds() []string { return slices.Sorted(maps.Keys(vaultpolicy.Excesses)) }

func (o *roleImport) run(a *cmdutil.App, cmd *cobra.Command, list []string) error {
	if err := o.check(cmd); err != nil {
		return err
	}
	source, err := o.read(cmd.Context(), a, list)
	if err != nil {
		return err
	}
	for _, set := range o.sets {
		o.Sets = append(o.Sets, strings.Split(set, ","))
	}
	result, err := vaultpolicy.Translate(source, o.Options)
	if err != nil {
		return err
	}
	if err := printImportReport(a, result.Report); err != nil {
		return err
	}
	isOpen := func(kind string) bool { return !slices.Contains(o.accept, kind) }
	switch kinds := result.Kinds(); {
	case len(result.File.Roles) == 0:
		return cmdutil.Usage("no policy grants a right in a KV mount, so nothing was written. Check the mounts and their versions")
	case slices.ContainsFunc(kinds, isOpen):
		return cmdutil.Usage("the file would allow more than Vault does, and was not written. Read about the extra access in the report, then give --accept " +
			strings.Join(kinds, ","))
	}
	return o.write(cmd.Context(), a, result)
}

func (o *roleImport) check(cmd *cobra.Command) error {
	for _, kind := range o.accept {
		if vaultpolicy.Excesses[kind] == "" {
			return cmdutil.Usage(fmt.Sprintf("--accept does not know %.40q: use %s", kind, strings.Join(excessKinds(), ", ")))
		}
	}
	switch _, err := os.Stat(o.out); {
	case o.out == "" || o.out == "-":
		return cmdutil.Usage("name the access file with --out, since the report goes to standard output")
	case err == nil && !o.overwrite:
		return cmdutil.Usage(o.out + " exists: name another file, or give --overwrite")
	case cmd.Flags().Changed("namespace"):
		return cmdutil.Usage("leave out -n: the rules take their namespaces from the names of the mounts")
	}
	return nil
}

func (o *roleImport) read(ctx context.Context, a *cmdutil.App, list []string) (*vaultpolicy.Source, error) {
	const server = "vault:"
	hasMounts := len(o.mounts)+len(o.mountsV1) > 0
	if slices.ContainsFunc(list, func(arg string) bool { return strings.HasPrefix(arg, server) }) {
		if !slices.Equal(list, []string{server}) || hasMounts || o.namespace != "" {
			return nil, cmdutil.Usage("give vault: alone, without a path, files, mounts or --vault-namespace: it reads all of VAULT_NAMESPACE")
		}
		client, err := lookup.VaultClient(a)
		if err != nil {
			return nil, err
		}
		return vaultpolicy.ReadServer(ctx, client)
	}
	if !hasMounts {
		return nil, cmdutil.Usage("name the KV mounts with --mount or --mount-v1, as vault secrets list -detailed shows them")
	}
	source, err := vaultpolicy.ReadFiles(list, a.Note)
	if err != nil {
		return nil, err
	}
	source.Namespace = o.namespace
	for _, path := range o.mounts {
		source.Mounts = append(source.Mounts, vaultpolicy.Mount{Path: path, Version: 2})
	}
	for _, path := range o.mountsV1 {
		source.Mounts = append(source.Mounts, vaultpolicy.Mount{Path: path, Version: 1})
	}
	return source, nil
}

// printImportReport makes no table of the report, because a table may cut its lines.
func printImportReport(a *cmdutil.App, report vaultpolicy.Report) error {
	if a.Settings.Output == "json" || a.Settings.Output == "yaml" {
		return a.Print(report, nil)
	}
	var text bytes.Buffer
	report.Print(&text)
	return a.Write(text.Bytes())
}

func (o *roleImport) write(ctx context.Context, a *cmdutil.App, result *vaultpolicy.Result) error {
	text, err := result.File.Encode()
	if err != nil {
		return err
	}
	file, err := outfile.Prepare(ctx, o.out, len(text), 0)
	if err != nil {
		return err
	}
	defer file.Discard()
	if err := file.Commit(text); err != nil {
		return err
	}
	a.Note("%s has %s, %s and %s. Next: dsvctl access apply %[1]s --dry-run", o.out, output.Pluralize(len(result.File.Roles), "role"),
		output.Pluralize(len(result.File.Issuers), "issuer"), output.Pluralize(len(result.File.Bindings), "binding"))
	return nil
}
