package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// readVault reads all entries of a KV v2 engine below a path, which begins with its mount.
func (in *importer) readVault(ctx context.Context, from string) error {
	family := "VAULT_" // a token goes only to the address of its own family
	if in.getenv("VAULT_ADDR") == "" {
		family = "BAO_"
	}
	env := func(name string) string { return in.getenv(family + name) }
	saved, _ := os.ReadFile(filepath.Join(in.getenv("HOME"), ".vault-token")) // it need not be there
	token := cmp.Or(env("TOKEN"), string(bytes.TrimSpace(saved)))
	if env("ADDR") == "" || token == "" {
		return usage("set VAULT_ADDR and VAULT_TOKEN, or BAO_ADDR and BAO_TOKEN")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{}, MaxIdleConnsPerHost: 8}
	if file := env("CACERT"); file != "" {
		text, _ := os.ReadFile(file)
		if transport.TLSClientConfig.RootCAs = x509.NewCertPool(); !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(text) {
			return usage("VAULT_CACERT names no file with a certificate")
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
			return data{}, dsv.E(dsv.KindOfStatus(resp.StatusCode), dsv.CodeInternal, fmt.Sprintf("Vault answers %s for %s", resp.Status, route))
		}
		return answer.Data, nil
	}
	mount, err := get(ctx, "sys/internal/ui/mounts/"+from, "")
	if err != nil || mount.Options.Version != "2" {
		return cmp.Or(err, usage(from+" is in no engine of the kind KV, version 2"))
	}
	base, entries := strings.TrimPrefix(from+"/", mount.Path), map[string]string{}
	own := strings.TrimSuffix(base, "/") // the path may be an entry too
	if own != "" {
		itself, err := get(ctx, mount.Path+"data/"+own, "")
		if err != nil {
			in.note("note: an entry %s itself, if there is one, is left out: %v", from, err)
		} else if itself.Data != nil && !in.skips(path.Base(own)) {
			entries[path.Base(own)] = own
		}
	}
	for folders := []string{""}; len(folders) > 0; folders = folders[1:] {
		list, err := get(ctx, mount.Path+"metadata/"+base+folders[0], "list=true")
		if err != nil && folders[0] == "" && len(entries) == 1 && dsv.KindOf(err) == dsv.KindDenied {
			in.note("note: entries below %s, if there are any, are left out: %v", from, err)
		} else if err != nil {
			return err
		}
		for _, key := range list.Keys {
			switch name := nameIn(strings.TrimSuffix(folders[0], "/"), strings.ReplaceAll(key, ":", "%3A")); { // with a colon it would be another name
			case strings.HasSuffix(key, "/"):
				folders = append(folders, folders[0]+key)
			case in.skips(name):
			case entries[name] != "":
				in.fault(0, name, "would be the name of two entries: import the path above it")
			default:
				entries[name] = base + folders[0] + key
			}
		}
	}
	all, err := in.gather(ctx, slices.Collect(maps.Keys(entries)), func(ctx context.Context, name string) (dsv.Secret, error) {
		entry, err := get(ctx, mount.Path+"data/"+entries[name], "")
		return dsv.SecretOf(entry.Data), err
	})
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if v, live := all[name]; live {
			in.add(0, name, v.Reveal())
		} else if err == nil {
			in.note("left out: the newest version of %s is deleted", name)
		}
	}
	return err
}
