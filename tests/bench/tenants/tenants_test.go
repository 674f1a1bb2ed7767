// Package tenants compares the two layouts of docs/guide/tenants.md on a cluster in this process.
package tenants

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/dev"
)

const (
	tenants = 5000
	writers = 32
	samples = 50 // tenants, for each figure that is about one
)

var keys = []string{"API_KEY", "WEBHOOK_SECRET"}

// layout says where a tenant's secrets lie.
type layout struct {
	name  string
	place func(tenant int) (ns, keyPrefix string)
}

var layouts = []layout{
	{"namespaces", func(tenant int) (string, string) { return fmt.Sprintf("tenants/t%04d", tenant), "" }},
	{"keys", func(tenant int) (string, string) { return "tenants", fmt.Sprintf("t%04d.", tenant) }},
}

func (l layout) path(tenant int, key string) dsv.Path {
	ns, prefix := l.place(tenant)
	return crypt.Must(dsv.ParsePath(ns, prefix+key))
}

func BenchmarkLayouts(b *testing.B) {
	for _, l := range layouts {
		b.Run(l.name, func(b *testing.B) {
			for b.Loop() {
				measure(b, l)
			}
		})
	}
}

func measure(b *testing.B, l layout) {
	cluster := crypt.Must(dev.Start(b.Context(), dev.Options{Memory: true}))
	defer cluster.Close()
	for _, line := range cluster.Exports() {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		if strings.HasPrefix(line, "export ") {
			b.Setenv(name, strings.Trim(value, "'"))
		}
	}
	s := site{b, l, crypt.Must(client.FromEnv())}
	defer s.c.Close()

	timed := func(unit string, times int, do func(i int)) {
		began := time.Now()
		for i := range times {
			do(i)
		}
		b.ReportMetric(time.Since(began).Seconds()*1000/float64(times), unit)
	}
	timed("ms/store-all", 1, func(int) { s.storeAll() })
	timed("ms/list-all", 3, func(int) { s.listAll(dsv.ListOptions{}, tenants*len(keys)) })
	timed("ms/list-expiring", 3, func(int) { s.listAll(dsv.ListOptions{ExpiresBy: time.Now()}, 0) })
	timed("ms/read", samples, func(i int) { crypt.Must(s.c.Get(b.Context(), l.path(i, keys[0]), nil)) })
	timed("ms/list-one", samples, func(i int) { s.listOne(i) })
	timed("ms/erase-one", samples, s.eraseOne)
	s.listAll(dsv.ListOptions{Deleted: true}, (tenants-samples)*len(keys))
}

// site is a service that keeps its tenants in one layout.
type site struct {
	b *testing.B
	layout
	c *client.Client
}

// storeAll writes one batch for each tenant.
func (s site) storeAll() {
	var group errgroup.Group
	group.SetLimit(writers)
	for tenant := range tenants {
		group.Go(func() error {
			var ops []dsv.Op
			for _, key := range keys {
				ops = append(ops, dsv.Op{Kind: dsv.OpCreate, Key: s.path(tenant, key).Key, Value: dsv.SecretOf(make([]byte, 40))})
			}
			_, err := s.c.Batch(s.b.Context(), s.path(tenant, keys[0]).NS, ops, nil)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		s.b.Fatal(err)
	}
}

func (s site) listAll(filter dsv.ListOptions, want int) {
	o := dsv.TreeOptions{Below: "tenants", ListOptions: filter}
	o.Limit = dsv.MaxList
	got := 0
	for more := true; more; {
		page := crypt.Must(s.c.ListTree(s.b.Context(), o))
		got += len(page.Names)
		o.After = page.Next
		more = o.After != ""
	}
	if got != want {
		s.b.Fatalf("listed %d secrets, want %d", got, want)
	}
}

func (s site) listOne(tenant int) []dsv.Name {
	_, prefix := s.place(tenant)
	page := crypt.Must(s.c.List(s.b.Context(), s.path(tenant, keys[0]).NS, &dsv.ListOptions{Prefix: prefix, Deleted: true}))
	if len(page.Names) != len(keys) {
		s.b.Fatalf("tenant %d has %v", tenant, page.Names)
	}
	return page.Names
}

// eraseOne erases a namespace of its own, or else purges the keys that a list finds.
func (s site) eraseOne(tenant int) {
	ns := s.path(tenant, keys[0]).NS
	if _, prefix := s.place(tenant); prefix == "" {
		crypt.Must(s.c.Erase(s.b.Context(), ns, nil))
		return
	}
	var purges []dsv.Op
	for _, name := range s.listOne(tenant) {
		purges = append(purges, dsv.Op{Kind: dsv.OpPurge, Key: crypt.Must(dsv.ParseKey(name.Key))})
	}
	crypt.Must(s.c.Batch(s.b.Context(), ns, purges, nil))
}
