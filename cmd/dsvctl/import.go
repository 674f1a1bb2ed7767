package main

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/migrate"
)

func secretImport(a *app) *cobra.Command {
	in := &importer{app: a, all: secrets{}, except: map[string]bool{}}
	var dry bool
	var except []string
	cmd := a.remote(&cobra.Command{
		Use: "import FILE|FOLDER|vault:MOUNT[/PATH]|-", Short: "Store the secrets of a file, a folder, Vault or OpenBao", Args: args(1, 1),
		Long: `Store the secrets of a source in the namespace and below it. If one secret
cannot be stored, none is. An interrupted run can be repeated: secrets that
already have the same value are skipped. The token needs the verbs read and
create.

Sources:
  a file, -       JSON, YAML, TOML, INI, .env or a Kubernetes Secret, in UTF-8
                  or UTF-16. The content tells the format. Each value is a
                  secret. An object, a section or the A:B of a name A:B:C is a
                  sub-namespace. To keep using a .env file, see env encrypt.
  a folder        Each file is a secret, byte for byte. Folders are
                  sub-namespaces. Hidden files are left out.
  vault:          The newest version of each entry of a KV engine (version 1
                  or 2) is one secret: a JSON object of its fields.

With --history, all versions come, into names that have none here. The source is
vault:, or the directory of a running cluster of release 4b0478b, whose
namespaces stay as they are unless -n is given. The token needs the verbs
import, history and read. The names are checked first; then the secrets come one
by one, and an interrupted run can be repeated. At the end both sides are
compared, and exit code 5 means that they differ.

Vault is reached with VAULT_ADDR, VAULT_TOKEN (or ~/.vault-token), VAULT_CACERT
and VAULT_NAMESPACE, or the same variables with BAO_. If Vault is unavailable,
requests are retried for 30 s (90 s under a rate limit); --timeout changes that.

Files that sops, dotenvx, Ansible Vault, git-crypt, age or PGP has encrypted are
refused. Decrypt them first; a pipe keeps the plaintext off the disk.`,
		Example: "  dsvctl secret import -n team-a vault:secret/team-a --dry-run\n  dsvctl secret import -n team-a/app secrets.json\n" +
			"  dsvctl secret import -n secret vault:secret --history\n" +
			"  sops -d --output-type json secrets.yaml | dsvctl secret import -n team-a/app -",
	}, func(cmd *cobra.Command, c *client.Client, list []string) (err error) {
		ctx, from := cmd.Context(), list[0]
		if err := in.chooseNamespace(from); err != nil {
			return err
		}
		for _, pattern := range except {
			in.except[pattern] = false
		}
		if in.history {
			return in.importHistory(ctx, c, from, dry)
		}
		err = in.read(ctx, from)
		in.checkExcept()
		switch {
		case err != nil:
			return err
		case len(in.faults) > 0:
			return dotenv.Refusal(from, in.faults)
		case len(in.all) == 0:
			return nothingToImport(from)
		}
		return in.store(ctx, c, from, dry)
	})
	cmd.Flags().BoolVar(&dry, "dry-run", false, "store nothing, and list what would be new, changed or the same")
	cmd.Flags().StringSliceVar(&except, "except", nil, "leave out these names or patterns, like 'DB_*' or sub/namespace:KEY")
	cmd.Flags().BoolVar(&in.literal, "literal", false, "store ambiguous values of a .env or INI file as they are written, and name each")
	cmd.Flags().StringVar(&in.format, "format", "", "format of the file: "+strings.Join(importFormats, ", ")+" (default: by its content)")
	completes(cmd, "format", importFormats...)
	a.updateFlag(cmd)
	a.allowEmptyFlag(cmd)
	a.allowEncryptedFlag(cmd)
	cmd.Flags().BoolVar(&in.history, "history", false, "bring all versions with their numbers, times, deletions and authors")
	cmd.Flags().StringVar(&in.sourceToken, "source-token-file", "", "token for a cluster of release 4b0478b (default: operator.token in its directory)")
	for _, other := range []string{"update", "format", "literal"} {
		cmd.MarkFlagsMutuallyExclusive("history", other)
	}
	return cmd
}

// importer collects what a source has.
type importer struct {
	*app
	ns      string
	all     secrets
	objects map[string]attributes // of those that are marked as JSON
	except  map[string]bool       // patterns, and whether each has matched
	faults  []dsv.Fault

	format      string // --format
	literal     bool   // --literal
	history     bool   // --history
	sourceToken string // --source-token-file
	hidesNames  bool   // the file's syntax can make a name of a part of a value, so messages have only lines
}

// chooseNamespace sets where the secrets go, and refuses flags that do not fit the source.
func (in *importer) chooseNamespace(from string) (err error) {
	switch legacy := migrate.IsLegacy(from); {
	case legacy && !in.history: // As a folder it would give keys and stores.
		return usage(from + " is a directory of release 4b0478b: give --history to import its secrets")
	case legacy: // DSV_NAMESPACE must not move a whole cluster below one namespace.
		in.set.Namespace = cmp.Or(in.flags.Namespace, "/")
	case in.sourceToken != "":
		return usage("--source-token-file is for the directory of a cluster of release 4b0478b")
	}
	if in.set.Namespace != "/" {
		_, err = in.namespace()
	}
	in.ns = strings.Trim(in.set.Namespace, "/")
	return err
}

// checkExcept notes a fault for each pattern of --except that has matched no name.
func (in *importer) checkExcept() {
	for pattern, matched := range in.except {
		if !matched {
			in.fault(0, pattern, "of --except matches nothing: check how it is written")
		}
	}
}

func nothingToImport(from string) error {
	detail := inputName(from) + " has no secret to import"
	if strings.HasPrefix(from, "vault:") {
		detail += "; a path in Vault is written as for vault kv get, without data/"
	}
	return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, detail)
}

// read collects the secrets of a folder, of Vault or of a file.
func (in *importer) read(ctx context.Context, from string) error {
	info, _ := os.Stat(from) // readFile reports a file that is missing.
	isFolder := info != nil && info.IsDir()
	mount, isVault := strings.CutPrefix(from, "vault:")
	switch {
	case !isFolder && !isVault:
		return in.readFile(ctx, from)
	case in.format != "":
		return usage("--format is for a file, and " + from + " is none")
	case isFolder:
		return in.readFolder(from, "")
	}
	vault, err := in.vaultFromEnv()
	if err != nil {
		return err
	}
	return in.readVault(ctx, vault, strings.Trim(mount, "/"))
}

// store stores what was read. A cluster below level 4 refuses the mark of a JSON object, and gets the values without it.
func (in *importer) store(ctx context.Context, c *client.Client, from string, dry bool) error {
	err := in.storeAll(ctx, c, from, in.ns, in.all, in.objects, dry)
	if len(in.objects) == 0 || dsv.KindOf(err) != dsv.KindInvalid {
		return err
	}
	in.note("note: %v\nTrying without the mark of a JSON object, which only Vault's clients need. To add it later, import again with --update", err)
	return in.storeAll(ctx, c, from, in.ns, in.all, nil, dry)
}

// shownName is what a message calls a name of the file.
func (in *importer) shownName(name string) string {
	if in.hidesNames {
		return "a field"
	}
	return name
}

// fault notes one, on a line of the file or on line 0.
func (in *importer) fault(line int, name, detail string) {
	if line > 0 {
		name = in.shownName(name)
	}
	in.faults = append(in.faults, dsv.Fault{Line: line, Name: name, Code: dsv.CodeInvalid, Detail: detail})
}

// skips reports whether --except has a name, its key, or its name with the whole namespace.
func (in *importer) skips(name string) (skip bool) {
	whole, _ := under(in.ns, name)
	for pattern := range in.except {
		for _, s := range []string{name, name[strings.LastIndexByte(name, ':')+1:], whole.String(), dsv.Unescape(name), dsv.Unescape(whole.Key.String())} {
			if match, _ := path.Match(pattern, s); match {
				in.except[pattern], skip = true, true
			}
		}
	}
	return skip
}

func (in *importer) add(line int, name string, value []byte) {
	_, twice := in.all[name]
	switch _, err := under(in.ns, name); {
	case err != nil:
		in.fault(line, name, "cannot be stored: "+err.Error())
	case twice:
		in.fault(line, name, "is there twice")
	case len(value) > dsv.MaxValue:
		in.fault(line, name, "is larger than 1 MiB, the limit for a secret: split it, or leave it out with --except")
	case len(withoutLineEnd(value)) == 0 && !in.allowEmpty:
		in.fault(line, name, "is empty: give --allow-empty if that is meant")
	}
	in.all[name] = dsv.SecretOf(append([]byte{}, value...))
}

// refusesCiphertext notes a fault if a value from a file is still encrypted, and reports whether it did.
func (in *importer) refusesCiphertext(line int, name string, value []byte) bool {
	detail := in.ciphertextFault(name, value)
	if detail != "" {
		in.fault(line, name, detail)
	}
	return detail != ""
}

// nameIn is the name of a key in secrets.
func nameIn(sub, key string) string {
	if sub != "" && strings.Contains(key, ":") {
		return sub + "/" + key
	}
	return strings.TrimPrefix(sub+":"+key, ":")
}

var hidden = regexp.MustCompile(`/\.[^.]`) // Kubernetes has two dots

// readFolder follows links, as Kubernetes mounts secrets with them.
func (in *importer) readFolder(dir, sub string) error {
	entries, err := os.ReadDir(filepath.Join(dir, sub))
	for _, entry := range entries {
		file, name := filepath.Join(dir, sub, entry.Name()), nameIn(sub, entry.Name())
		var b []byte
		top, _, _ := outfile.Follow(dir)
		target, _, _ := outfile.Follow(file)
		switch info, bad := os.Stat(file); {
		case in.skips(name):
		case strings.HasPrefix(entry.Name(), "."):
			in.note("left out: %s is hidden", file)
		case bad != nil:
			err = bad
		case !strings.HasPrefix(target, top+"/") || hidden.MatchString(target[len(top):]):
			in.fault(0, file, "is a link out of the folder, or to something hidden: copy that file into it")
		case info.IsDir() && strings.Count(sub, "/") < dsv.MaxSegments:
			err = in.readFolder(dir, path.Join(sub, entry.Name()))
		case !info.Mode().IsRegular() || info.Size() > dsv.MaxValue:
			in.fault(0, file, "is no file of 1 MiB at most: leave it out with --except")
		default:
			b, err = os.ReadFile(file)
			if in.refusesCiphertext(0, file, b) {
				break
			}
			if isText(withoutLineEnd(b)) && bytes.HasSuffix(b, []byte("\n")) {
				in.note("note: the line end of %s is part of its value", file)
			}
			if isUTF16(b) || bytes.HasPrefix(b, []byte("\ufeff")) {
				in.note("note: %s has a byte order mark, and is stored byte for byte: save it as plain UTF-8 if programs expect that", file)
			}
			in.add(0, name, b)
		}
		if err != nil {
			break
		}
	}
	return err
}
