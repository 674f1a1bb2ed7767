package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
)

const month = 30 * 24 * time.Hour

func namespaceOf(name string) dsv.Namespace { return crypt.Must(dsv.ParseNamespace(name)) }

func (s secret) parsed(tree string) dsv.Path {
	return crypt.Must(dsv.ParsePath(s.namespace(tree), s.key))
}

// These are the steps of the Go client.
var (
	getBatches = inChunks(dsv.MaxBatchOps, func(t *trial, ns string, part []secret) error {
		gets := lists.Map(part, func(s secret) dsv.Op { return dsv.Op{Kind: dsv.OpGet, Key: s.parsed(t.tree).Key} })
		result, err := t.client.Batch(t.ctx, namespaceOf(ns), gets, nil)
		t.foundAll(ns, result.Found...)
		return err
	})
	putBatches = inChunks(dsv.MaxBatchOps, func(t *trial, ns string, part []secret) error {
		puts := lists.Map(part, func(s secret) dsv.Op {
			op := dsv.Op{Kind: dsv.OpPut, Key: s.parsed(t.tree).Key, Value: dsv.SecretOf([]byte(s.value))}
			if s.expires {
				op.TTLSeconds = int64(month.Seconds())
			}
			return op
		})
		_, err := t.client.Batch(t.ctx, namespaceOf(ns), puts, nil)
		return err
	})
	getEach = inChunks(1, func(t *trial, ns string, one []secret) error {
		found, err := t.client.Get(t.ctx, one[0].parsed(t.tree), nil)
		t.foundAll(ns, found)
		return err
	})
	putEach = inChunks(1, func(t *trial, _ string, one []secret) error {
		_, err := t.client.Put(t.ctx, one[0].parsed(t.tree), dsv.SecretOf([]byte(one[0].value)), nil)
		return err
	})
	erase = inChunks(math.MaxInt32, func(t *trial, ns string, _ []secret) error {
		_, err := t.client.Erase(t.ctx, namespaceOf(ns), nil)
		return err
	})
	getEnvironments = inChunks(math.MaxInt32, func(t *trial, ns string, _ []secret) error {
		environment, err := t.client.Environment(t.ctx, namespaceOf(ns), nil)
		t.foundAll(ns, environment.Secrets...)
		return err
	})
)

func (t *trial) foundAll(ns string, all ...dsv.Found) {
	for _, f := range all {
		t.found(ns, f.Key, string(f.Value.Reveal()))
	}
}

// listTree lists the secrets that expire within a time, or all for 0.
func listTree(within time.Duration) step {
	return func(t *trial) error {
		o := dsv.TreeOptions{Below: t.tree, ListOptions: dsv.ListOptions{Limit: dsv.MaxList}}
		if within > 0 {
			o.ExpiresBy = time.Now().Add(within)
		}
		for {
			page, err := t.client.ListTree(t.ctx, o)
			for _, name := range page.Names {
				t.found(name.Namespace, name.Key, "")
			}
			if o.After = page.Next; err != nil || o.After == "" {
				return err
			}
		}
	}
}

// request makes a plain request with JSON on both ways.
func (t *trial) request(method, route string, body, answer any) error {
	var text []byte
	if body != nil {
		text = crypt.Must(json.Marshal(body))
	}
	q, err := http.NewRequestWithContext(t.ctx, method, t.cluster.Endpoint(0)+route, bytes.NewReader(text))
	if err != nil {
		return err
	}
	q.Header.Set("Authorization", "Bearer "+t.token)
	q.Header.Set("Content-Type", "application/json")
	response, err := t.http.Do(q)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if text, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: %s: %s", method, route, response.Status, text)
	}
	return json.Unmarshal(text, answer)
}

type object = map[string]any

func nativeRoute(ns, rest string) string { return "/v1/ns/" + url.PathEscape(ns) + rest }

func vaultRoute(kind, ns, key string) string {
	return "/v1/secret/" + kind + strings.TrimPrefix(ns, "secret") + "/" + key
}

// These are the steps of plain HTTP, in DSV's own API and in Vault's.
var (
	httpGetBatches = inChunks(dsv.MaxBatchOps, func(t *trial, ns string, part []secret) error {
		gets := lists.Map(part, func(s secret) object { return object{"op": "get", "key": s.key} })
		var answer struct {
			Results []struct {
				Key   string
				Value []byte
			}
		}
		err := t.request("POST", nativeRoute(ns, "/batch"), object{"operations": gets}, &answer)
		for _, r := range answer.Results {
			t.found(ns, r.Key, string(r.Value))
		}
		return err
	})
	httpPutBatches = inChunks(dsv.MaxBatchOps, func(t *trial, ns string, part []secret) error {
		puts := lists.Map(part, func(s secret) object { return object{"op": "put", "key": s.key, "text": s.value} })
		return t.request("POST", nativeRoute(ns, "/batch"), object{"operations": puts}, new(object))
	})
	vaultRead = inChunks(1, func(t *trial, ns string, one []secret) error {
		var answer struct {
			Data struct{ Data struct{ Value string } }
		}
		err := t.request("GET", vaultRoute("data", ns, one[0].key), nil, &answer)
		t.found(ns, one[0].key, answer.Data.Data.Value)
		return err
	})
	vaultWrite = inChunks(1, func(t *trial, ns string, one []secret) error {
		return t.request("POST", vaultRoute("data", ns, one[0].key), object{"data": object{"value": one[0].value}}, new(object))
	})
	vaultList = inChunks(math.MaxInt32, func(t *trial, ns string, _ []secret) error {
		var answer struct{ Data struct{ Keys []string } }
		err := t.request("LIST", vaultRoute("metadata", ns, ""), nil, &answer)
		for _, key := range answer.Data.Keys {
			t.found(ns, key, "")
		}
		return err
	})
)

// consoleList lists each namespace with a query, as the console's pages do.
func consoleList(query string) step {
	return inChunks(math.MaxInt32, func(t *trial, ns string, _ []secret) error {
		for after := ""; ; {
			var page dsv.Names
			err := t.request("GET", nativeRoute(ns, "/secrets?limit=1000&"+query+after), nil, &page)
			for _, name := range page.Names {
				t.found(ns, name.Key, "")
			}
			if err != nil || page.Next == "" {
				return err
			}
			after = "&after=" + url.QueryEscape(page.Next)
		}
	})
}
