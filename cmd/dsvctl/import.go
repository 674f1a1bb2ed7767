package main

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
)

func secretImport(a *app) *cobra.Command {
	var dry, literal bool
	var except []string
	cmd := a.remote(&cobra.Command{
		Use: "import FILE.json|FILE.yaml|FILE.env|FOLDER|vault:MOUNT[/PATH]|-", Short: "Store the secrets of a file, a folder, Vault or OpenBao", Args: args(1, 1),
		Long: `Store the secrets of a source in the namespace and below it. If one secret
cannot be stored, none is. An interrupted run can be repeated: secrets that
already have the same value are skipped. The token needs the verbs read and create.

Sources:
  JSON, YAML, -   Each field is a secret. A nested object is a sub-namespace.
  a folder        Each file is a secret, byte for byte. Folders are
                  sub-namespaces. Hidden files are left out.
  any other file  Read as .env: each plain value is a secret. To keep using
                  the file, see dsvctl env encrypt.
  vault:          The newest version of each entry of a KV engine (version 1
                  or 2) is one secret: a JSON object of its fields.

Vault is reached with VAULT_ADDR, VAULT_TOKEN (or ~/.vault-token), VAULT_CACERT
and VAULT_NAMESPACE, or the same variables with BAO_. If Vault is unavailable,
requests are retried for 30 s (90 s under a rate limit); --timeout changes that.

Files that sops, dotenvx, Ansible Vault, git-crypt, age or PGP has encrypted are
refused. Decrypt them first; a pipe keeps the plaintext off the disk.`,
		Example: "  dsvctl secret import -n team-a vault:secret/team-a --dry-run\n  dsvctl secret import -n team-a/app secrets.json\n" +
			"  sops -d --output-type json secrets.yaml | dsvctl secret import -n team-a/app -",
	}, func(cmd *cobra.Command, c *client.Client, list []string) (err error) {
		ctx, from := cmd.Context(), list[0]
		if a.set.Namespace != "/" {
			if _, err := a.namespace(); err != nil {
				return err
			}
		}
		in := &importer{app: a, ns: strings.Trim(a.set.Namespace, "/"), all: secrets{}, except: map[string]bool{}}
		for _, pattern := range except {
			in.except[pattern] = false
		}
		if info, _ := os.Stat(from); info != nil && info.IsDir() {
			err = in.readFolder(from, "")
		} else if mount, ok := strings.CutPrefix(from, "vault:"); ok {
			var vault *vaultClient
			if vault, err = a.vaultFromEnv(); err == nil {
				err = in.readVault(ctx, vault, strings.Trim(mount, "/"))
			}
		} else if slices.Contains([]string{".json", ".yaml", ".yml"}, filepath.Ext(from)) || from == "-" {
			err = in.readObject(ctx, from)
		} else {
			err = in.readDotenv(ctx, from, literal)
		}
		for pattern, matched := range in.except {
			if !matched {
				in.fault(0, pattern, "of --except matches nothing: check how it is written")
			}
		}
		switch {
		case err != nil:
			return err
		case len(in.faults) > 0:
			return dotenv.Refusal(from, in.faults)
		case len(in.all) == 0:
			return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, from+" has no secret to import; a path in Vault is written as for vault kv get, without data/")
		}
		return a.storeAll(ctx, c, from, in.ns, in.all, dry)
	})
	cmd.Flags().BoolVar(&dry, "dry-run", false, "store nothing, and list what would be new, changed or the same")
	cmd.Flags().StringSliceVar(&except, "except", nil, "leave out these names or patterns, like 'DB_*' or sub/namespace:KEY")
	cmd.Flags().BoolVar(&literal, "literal", false, "store ambiguous values of a .env file as they are written")
	a.updateFlag(cmd)
	a.allowEmptyFlag(cmd)
	a.allowEncryptedFlag(cmd)
	return cmd
}

// importer collects what a source has.
type importer struct {
	*app
	ns     string
	all    secrets
	except map[string]bool // patterns, and whether each has matched
	faults []dsv.Fault
}

// fault notes one. It gives a line instead of the name if there is one: a name in YAML may be a part of a value.
func (in *importer) fault(line int, name, detail string) {
	if line > 0 {
		name = "a field"
	}
	in.faults = append(in.faults, dsv.Fault{Line: line, Name: name, Code: dsv.CodeInvalid, Detail: detail})
}

// skips reports whether --except has a name, its key, or its name with the whole namespace.
func (in *importer) skips(name string) (skip bool) {
	whole, _ := under(in.ns, name)
	for pattern := range in.except {
		for _, s := range []string{name, name[strings.LastIndexByte(name, ':')+1:], whole.String()} {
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
		in.fault(line, name, "is larger than 1 MiB")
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

func (in *importer) readDotenv(ctx context.Context, name string, literal bool) error {
	e, err := in.readEnvToStore(ctx, name)
	if err != nil {
		return err
	}
	if len(e.file.References()) > 0 {
		return usage(name + " has secret() or enc(), so it is a template: store its values with dsvctl env encrypt")
	}
	except := lists.Pick(e.file.Assignments(), func(x dotenv.Assignment) (string, bool) { return x.Name, in.skips(x.Name) })
	m, faults := e.file.Mark(nil, literal, except...)
	in.tellLines("left out", m.Left)
	in.tellCutOff(m.Text)
	in.all, in.faults = m.Values, in.blameCiphertext(e, faults)
	for _, name := range slices.Sorted(maps.Keys(in.all)) {
		in.refusesCiphertext(0, name, in.all[name].Reveal())
	}
	return nil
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
		top, _, _ := follow(dir)
		target, _, _ := follow(file)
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
			in.fault(0, file, "is no file of 1 MiB at most")
		default:
			b, err = os.ReadFile(file)
			if in.refusesCiphertext(0, file, b) {
				break
			}
			if isText(withoutLineEnd(b)) && bytes.HasSuffix(b, []byte("\n")) {
				in.note("note: the line end of %s is part of its value", file)
			}
			in.add(0, name, b)
		}
		if err != nil {
			break
		}
	}
	return err
}

// readObject reads JSON or YAML. No error has a part of the text.
func (in *importer) readObject(ctx context.Context, name string) error {
	text, err := in.inputText(ctx, name, "JSON or YAML", 1<<30)
	if err != nil {
		return err
	}
	if err := in.refuseEncryptedFile(name, text.Reveal()); err != nil {
		return err
	}
	b := bytes.TrimPrefix(text.Reveal(), []byte("\ufeff"))
	var doc yaml.Node
	if d := yaml.NewDecoder(bytes.NewReader(b)); jsontext.Value(b).IsValid() { // YAML does not take all of JSON
		doc.Content = []*yaml.Node{nodeOf(jsontext.NewDecoder(bytes.NewReader(b)))}
	} else if filepath.Ext(name) == ".json" || d.Decode(&doc) != nil || d.Decode(new(yaml.Node)) != io.EOF {
		doc.Content = nil
	}
	if doc.Content == nil || doc.Content[0].Kind != yaml.MappingNode {
		return explainUnreadable(name, b, usage(name+" is not one well-formed object of JSON or YAML, with each name once"))
	}
	in.readFields(doc.Content[0], "")
	return nil
}

// nodeOf reads the next value of valid JSON.
func nodeOf(d *jsontext.Decoder) *yaml.Node {
	t, _ := d.ReadToken()
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: t.String()}
	switch t.Kind() {
	case 'n':
		n.Tag = "!!null"
	case '{', '[':
		if n.Kind = yaml.SequenceNode; t.Kind() == '{' {
			n.Kind = yaml.MappingNode
		}
		for d.PeekKind() != '}' && d.PeekKind() != ']' {
			n.Content = append(n.Content, nodeOf(d))
		}
		_, _ = d.ReadToken()
	}
	return n
}

func (in *importer) readFields(object *yaml.Node, sub string) {
	for field := range slices.Chunk(object.Content, 2) {
		var text string
		switch name, v := nameIn(sub, field[0].Value), field[1]; {
		case in.skips(name):
		case v.Kind == yaml.MappingNode:
			in.readFields(v, path.Join(sub, field[0].Value))
		case in.refusesCiphertext(v.Line, name, []byte(cmp.Or(v.Alias, v).Value)):
		case v.ShortTag() == "!!null" || !strings.HasPrefix(v.ShortTag(), "!!") || v.Decode(&text) != nil:
			in.fault(v.Line, name, "has no value, is a list or has a tag: write its value as one text in quotes")
		default:
			if v.Style == 0 && (v.Anchor != "" || v.LineComment != "") {
				in.note("note: line %d: in YAML neither a word that begins with & nor what follows # is part of a value; quotes keep them", v.Line)
			}
			in.add(v.Line, name, []byte(text))
		}
	}
}
