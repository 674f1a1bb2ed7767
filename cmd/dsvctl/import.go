package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

func secretImport(a *app) *cobra.Command {
	var dry, literal bool
	var except []string
	cmd := a.remote(&cobra.Command{
		Use: "import FILE.json|FILE.yaml|FILE.env|FOLDER|vault:MOUNT[/PATH]|-", Short: "Store the secrets of a file, a folder, Vault or OpenBao", Args: args(1, 1),
		Long: `Store secrets in the namespace, and below it. Nothing is stored while one of them has a fault. A run that was cut
off can be repeated: what is there with the same value is done.
  JSON, YAML (also -)  each field is a secret, as it is written; an object in it is a namespace below
  a folder             each file is a secret, byte for byte; folders are namespaces; hidden ones are left out
  any other file       is read as .env: each plain value is a secret. To keep using the file, see env encrypt
  vault:               the newest version of each entry of KV v2 is one secret, a JSON object of its fields, by
                       VAULT_ADDR, VAULT_TOKEN (or ~/.vault-token), VAULT_CACERT and VAULT_NAMESPACE, or BAO_…`,
		Example: "  dsvctl secret import -n team-a vault:secret/team-a --dry-run\n  dsvctl secret import -n team-a/app secrets.json",
	}, func(cmd *cobra.Command, c *client.Client, list []string) (err error) {
		ctx, from, all := cmd.Context(), list[0], secrets{}
		if a.set.namespace != "/" {
			if _, err := a.namespace(); err != nil {
				return err
			}
		}
		if info, _ := os.Stat(from); info != nil && info.IsDir() {
			err = a.readFolder(from, "", all)
		} else if mount, ok := strings.CutPrefix(from, "vault:"); ok {
			all, err = a.readVault(ctx, strings.Trim(mount, "/"))
		} else if slices.Contains([]string{".json", ".yaml", ".yml"}, filepath.Ext(from)) || from == "-" {
			err = a.readObject(ctx, from, all)
		} else {
			_, all, err = a.marked(ctx, from, &sources{literal: literal}, true, nil, except)
		}
		maps.DeleteFunc(all, func(name string, v dsv.Secret) bool {
			return slices.ContainsFunc(except, func(pattern string) bool { match, _ := path.Match(pattern, name); return match })
		})
		if err == nil && len(all) == 0 {
			err = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, from+" has no secret to import")
		}
		if err != nil {
			return err
		}
		return a.storeAll(ctx, c, from, strings.Trim(a.set.namespace, "/"), all, dry)
	})
	cmd.Flags().BoolVar(&dry, "dry-run", false, "store nothing, and list what would be new, changed or the same")
	cmd.Flags().StringSliceVar(&except, "except", nil, "leave out these names or patterns, like 'DB_*' or sub/namespace:KEY")
	cmd.Flags().BoolVar(&literal, "literal", false, "for a .env file, as in env encrypt")
	a.updateFlag(cmd)
	return cmd
}

// nameIn is the name of a key in secrets.
func nameIn(sub, key string) string {
	if sub != "" && strings.Contains(key, ":") {
		return sub + "/" + key
	}
	return strings.TrimPrefix(sub+":"+key, ":")
}

// readFolder follows links, as Kubernetes mounts secrets with them.
func (a *app) readFolder(dir, sub string, all secrets) error {
	entries, err := os.ReadDir(filepath.Join(dir, sub))
	for _, entry := range entries {
		file := filepath.Join(dir, sub, entry.Name())
		var b []byte
		switch info, bad := os.Stat(file); {
		case strings.HasPrefix(entry.Name(), "."):
			a.note("left out: %s is hidden", file)
		case bad != nil:
			err = bad
		case info.IsDir() && strings.Count(sub, "/") < dsv.MaxSegments:
			err = a.readFolder(dir, path.Join(sub, entry.Name()), all)
		case !info.Mode().IsRegular() || info.Size() > dsv.MaxValue:
			err = usage(file + " is no file of 1 MiB at most")
		default:
			if b, err = os.ReadFile(file); isText(withoutLineEnd(b)) && bytes.HasSuffix(b, []byte("\n")) {
				a.note("note: the line end of %s is part of its value", file)
			}
			all[nameIn(sub, entry.Name())] = dsv.SecretOf(b)
		}
		if err != nil {
			break
		}
	}
	return err
}

// readObject reads JSON or YAML. No error has a part of the text.
func (a *app) readObject(ctx context.Context, name string, all secrets) error {
	text, err := a.input(ctx, name, "JSON or YAML", 1<<30)
	if err != nil {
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
		return usage(name + " is not one well-formed object of JSON or YAML, with each name once")
	}
	if faults := readFields(doc.Content[0], "", all); len(faults) > 0 {
		return faulty(name, faults)
	}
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

func readFields(object *yaml.Node, sub string, all secrets) (faults []dsv.Fault) {
	for field := range slices.Chunk(object.Content, 2) {
		name, v := nameIn(sub, field[0].Value), field[1]
		var text string
		if _, twice := all[name]; v.Kind == yaml.MappingNode {
			faults = append(faults, readFields(v, path.Join(sub, field[0].Value), all)...)
		} else if twice || v.ShortTag() == "!!null" || !strings.HasPrefix(v.ShortTag(), "!!") || v.Decode(&text) != nil {
			faults = append(faults, dsv.Fault{Name: name, Code: dsv.CodeInvalid, Detail: "is there twice, has no value, or is a list or has a tag: write its value as one text in quotes"})
		} else {
			all[name] = dsv.SecretOf(append([]byte{}, text...))
		}
	}
	return faults
}

// readVault reads all entries of a KV v2 engine below a path, which begins with its mount.
func (a *app) readVault(ctx context.Context, from string) (secrets, error) {
	env := func(name string) string { return cmp.Or(a.getenv("VAULT_"+name), a.getenv("BAO_"+name)) }
	saved, _ := os.ReadFile(filepath.Join(a.getenv("HOME"), ".vault-token")) // it need not be there
	token := cmp.Or(env("TOKEN"), string(bytes.TrimSpace(saved)))
	if env("ADDR") == "" || token == "" {
		return nil, usage("set VAULT_ADDR and VAULT_TOKEN, or BAO_ADDR and BAO_TOKEN")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{}, MaxIdleConnsPerHost: 8}
	if file := env("CACERT"); file != "" {
		text, _ := os.ReadFile(file)
		if transport.TLSClientConfig.RootCAs = x509.NewCertPool(); !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(text) {
			return nil, usage("VAULT_CACERT names no file with a certificate")
		}
	}
	vault := &http.Client{Transport: transport, Timeout: time.Minute, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	type data struct {
		Path    string
		Options struct{ Version string }
		Keys    []string
		Data    json.RawMessage
	}
	get := func(ctx context.Context, route, query string) (_ data, err error) { // what is not found is empty
		var answer struct{ Data data }
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(env("ADDR"), "/")+(&url.URL{Path: "/v1/" + route, RawQuery: query}).String(), nil)
		if err != nil {
			return data{}, err
		}
		req.Header = http.Header{"X-Vault-Token": {token}, "X-Vault-Namespace": {env("NAMESPACE")}}
		resp, err := vault.Do(req)
		if err != nil {
			return data{}, dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "Vault: "+err.Error())
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusNotFound && (resp.StatusCode != http.StatusOK || json.NewDecoder(resp.Body).Decode(&answer) != nil) {
			return data{}, dsv.E(dsv.KindOfStatus(resp.StatusCode), dsv.CodeInternal, fmt.Sprintf("Vault answers %s for %s; nothing was stored", resp.Status, route))
		}
		return answer.Data, nil
	}
	mount, err := get(ctx, "sys/internal/ui/mounts/"+from, "")
	if err != nil || mount.Options.Version != "2" {
		return nil, cmp.Or(err, usage(from+" is in no engine of the kind KV, version 2"))
	}
	base, entries := strings.TrimPrefix(from+"/", mount.Path), map[string]string{}
	for folders := []string{""}; len(folders) > 0; folders = folders[1:] {
		list, err := get(ctx, mount.Path+"metadata/"+base+folders[0], "list=true")
		if err != nil {
			return nil, err
		}
		for _, key := range list.Keys {
			if strings.HasSuffix(key, "/") {
				folders = append(folders, folders[0]+key)
			} else { // with a colon in its key it is refused later, and not taken for another name
				entries[nameIn(strings.TrimSuffix(folders[0], "/"), strings.ReplaceAll(key, ":", "%3A"))] = base + folders[0] + key
			}
		}
	}
	if itself, err := get(ctx, mount.Path+"data/"+strings.TrimSuffix(base, "/"), ""); base != "" && err == nil && itself.Data != nil {
		entries[path.Base(base)] = cmp.Or(entries[path.Base(base)], strings.TrimSuffix(base, "/"))
	}
	all, err := a.gather(ctx, slices.Collect(maps.Keys(entries)), func(ctx context.Context, name string) (dsv.Secret, error) {
		entry, err := get(ctx, mount.Path+"data/"+entries[name], "")
		return dsv.SecretOf(entry.Data), err
	})
	if deleted := len(entries) - len(all); err == nil && deleted > 0 {
		a.note("left out: %d whose newest version is deleted", deleted)
	}
	return all, err
}
