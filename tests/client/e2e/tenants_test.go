package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// inBothModes runs a test with an ordinary and with an end-to-end client, each in a new namespace. child returns the
// client of a child token.
func inBothModes(t *testing.T, test func(t *testing.T, c *client.Client, root dsv.Namespace, child func(dsv.ChildRequest) *client.Client)) {
	t.Run("ordinary", func(t *testing.T) {
		c := ordinary(t)
		test(t, c, fresh("open"), func(r dsv.ChildRequest) *client.Client {
			token := must(c.CreateChild(t.Context(), r)).Token
			child := must(client.New(client.Config{Endpoints: started.Endpoints(), CAPEM: exported("DSV_CA_PEM"), Token: token}))
			t.Cleanup(child.Close)
			return child
		})
	})
	t.Run("end-to-end", func(t *testing.T) {
		c := endToEnd(t)
		test(t, c, fresh("safe"), func(r dsv.ChildRequest) *client.Client {
			return pinned(t, client.Config{Token: must(c.CreateChild(t.Context(), r)).Token}, e2e.Transport{})
		})
	})
}

func subOf(ns dsv.Namespace, name string) dsv.Namespace {
	return must(dsv.ParseNamespace(ns.String() + "/" + name))
}

// treeOf returns the names of all pages, without the root.
func treeOf(t *testing.T, c *client.Client, root dsv.Namespace, filter dsv.ListOptions) (names []string) {
	for o := (dsv.TreeOptions{Below: root.String(), ListOptions: filter}); ; {
		page := must(c.ListTree(t.Context(), o))
		for _, n := range page.Names {
			names = append(names, strings.TrimPrefix(n.Namespace, root.String())+":"+n.Key)
		}
		if o.After = page.Next; o.After == "" {
			return names
		}
	}
}

// unknownToOldNode returns what a node of release 0.6 answers for a route that it lacks.
func unknownToOldNode() *http.Response {
	body := strings.NewReader(`{"status":404,"code":"not_found","detail":"no such route"}`)
	header := http.Header{"Dsv-Code": {"not_found"}}
	return &http.Response{StatusCode: 404, Header: header, Body: io.NopCloser(body), ContentLength: body.Size()}
}

func TestTenantsAreListedAlikeEverywhere(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *client.Client, root dsv.Namespace, _ func(dsv.ChildRequest) *client.Client) {
		ctx := t.Context()
		labels := must(dsv.LabelsOf(map[string]string{"plan": "gold"}))
		for _, ns := range []dsv.Namespace{root, subOf(root, "a"), subOf(root, "b"), must(dsv.ParseNamespace(root.String() + "-x"))} {
			must(c.Put(ctx, in(ns, "K"), text("v"), nil))
		}
		must(c.Put(ctx, in(subOf(root, "a"), "L"), text("v"), &client.WriteOptions{Metadata: &dsv.MetadataChange{Labels: labels}}))
		must(c.Batch(ctx, subOf(root, "c"), []dsv.Op{
			{Kind: dsv.OpPut, Key: in(root, "SOON").Key, Value: text("v"), Expires: dsv.Time{Time: time.Now().Add(time.Hour)}},
		}, nil))
		must(c.Delete(ctx, in(subOf(root, "b"), "K"), nil))

		clients := []*client.Client{c}
		if !c.EndToEnd() {
			clients = append(clients, ofOldNode(t))
		}
		for i, c := range clients {
			for want, o := range map[string]dsv.ListOptions{
				":K /a:K /a:L /c:SOON":      {Limit: 1},
				":K /a:K /a:L /b:K /c:SOON": {Limit: 2, Deleted: true},
				":K /a:K":                   {Prefix: "K"},
				"/a:L":                      {Limit: 1, Labels: labels},
				"/c:SOON":                   {Limit: 1, ExpiresBy: time.Now().Add(2 * time.Hour)},
			} {
				if got := strings.Join(treeOf(t, c, root, o), " "); got != want {
					t.Errorf("client %d lists %s, want %s", i, got, want)
				}
			}
		}
	})
}

func TestTenantsAreErasedWithAllTheyHave(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *client.Client, root dsv.Namespace, _ func(dsv.ChildRequest) *client.Client) {
		ctx := t.Context()
		base, tenant, prod := subOf(root, "base"), subOf(root, "acme"), subOf(root, "acme/prod")
		var many []dsv.Op
		for i := range 70 {
			many = append(many, dsv.Op{Kind: dsv.OpPut, Key: in(tenant, fmt.Sprint("K", i)).Key, Value: text("v")})
		}
		must(c.Batch(ctx, tenant, many, nil))
		must(c.Delete(ctx, in(tenant, "K0"), nil))
		must(c.Put(ctx, in(base, "K"), text("v"), nil))
		must(c.Put(ctx, in(subOf(root, "acme2"), "K"), text("v"), nil))
		_, record := rotated(t, c, prod, attachment.DefaultRoot)
		must(c.SetInherits(ctx, prod, dsv.InheritsRequest{Inherits: []dsv.Namespace{base, tenant}}, nil))
		must(c.SetLimits(ctx, prod, dsv.LimitsChange{MaxVersions: new(int64(3))}, nil))
		unused, neighbor := subOf(root, "acme/unused"), subOf(root, "acme3")
		must(c.SetLimits(ctx, unused, dsv.LimitsChange{TTLSeconds: new(int64(60))}, nil))
		must(c.SetLimits(ctx, neighbor, dsv.LimitsChange{TTLSeconds: new(int64(60))}, nil))

		for _, want := range []int{71, 0} {
			if got := must(c.Erase(ctx, tenant, &dsv.EraseOptions{Recursive: true})); got.Purged != want {
				t.Errorf("purged %d, want %d", got.Purged, want)
			}
		}
		if left := treeOf(t, c, root, dsv.ListOptions{Deleted: true}); !slices.Equal(left, []string{"/acme2:K", "/base:K"}) {
			t.Errorf("left are %v", left)
		}
		_, err := c.Get(ctx, record, nil)
		wantError(t, err, dsv.CodeNotFound)
		if must(c.Inheritance(ctx, prod, nil)).Recorded || must(c.Limits(ctx, prod, nil)).Limits != (dsv.Limits{}) {
			t.Error("layers or limits are left")
		}
		if must(c.Limits(ctx, unused, nil)).Limits != (dsv.Limits{}) || must(c.Limits(ctx, neighbor, nil)).Limits.TTLSeconds != 60 {
			t.Error("of the namespaces without secrets, the wrong one has kept its limits")
		}
	})
}

func TestTenantsStayWholeIfAnEraseIsRefused(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *client.Client, root dsv.Namespace, child func(dsv.ChildRequest) *client.Client) {
		ctx := t.Context()
		tenant, last, heir := subOf(root, "acme"), subOf(root, "acme/z"), subOf(root, "heir")
		must(c.Put(ctx, in(tenant, "K"), text("v"), nil))
		_, record := rotated(t, c, last, attachment.DefaultRoot)
		refused := func(by *client.Client, recursive bool, code dsv.Code, words ...string) {
			t.Helper()
			_, err := by.Erase(ctx, tenant, &dsv.EraseOptions{Recursive: recursive})
			wantError(t, err, code, words...)
			if left := treeOf(t, c, tenant, dsv.ListOptions{}); len(left) != 2 {
				t.Fatalf("after %v, left are %v", err, left)
			}
		}
		refused(c, false, dsv.CodeNotEmpty, last.String())
		refused(child(dsv.ChildRequest{Verbs: []string{"list", "delete"}}), true, dsv.CodeDenied, "destroy")
		narrow := child(dsv.ChildRequest{Namespace: tenant})
		refused(narrow, true, dsv.CodeDenied, "must be purged with it")
		if !c.EndToEnd() {
			refused(ofOldNode(t), true, dsv.CodeNoRoute, "too old")
		}
		for _, locked := range []dsv.Namespace{root, last, record.NS} {
			must(c.SetLimits(ctx, locked, dsv.LimitsChange{NoDestroy: new(true)}, nil))
			refused(c, true, dsv.CodeLocked)
			must(c.SetLimits(ctx, locked, dsv.LimitsChange{NoDestroy: new(false)}, nil))
		}
		must(c.SetInherits(ctx, heir, dsv.InheritsRequest{Inherits: []dsv.Namespace{last}}, nil))
		refused(c, true, dsv.CodeInherited, heir.String())
		refused(narrow, true, dsv.CodeInherited, "may not list")
		must(c.SetLimits(ctx, tenant, dsv.LimitsChange{CASRequired: new(true)}, nil))
		refused(child(dsv.ChildRequest{Verbs: []string{"list", "destroy"}}), true, dsv.CodeDenied, "update")
	})
}

func TestTenantsHaveChildTokensOfTheirOwn(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *client.Client, root dsv.Namespace, child func(dsv.ChildRequest) *client.Client) {
		ctx := t.Context()
		own, other := subOf(root, "a"), subOf(root, "ab")
		must(c.Put(ctx, in(other, "K"), text("v"), nil))
		narrow := child(dsv.ChildRequest{Namespace: own})
		must(narrow.Put(ctx, in(own, "K"), text("v"), nil))
		must(narrow.Get(ctx, in(own, "K"), nil))
		_, err := narrow.Get(ctx, in(other, "K"), nil)
		wantError(t, err, dsv.CodeDenied)
		_, err = narrow.Put(ctx, in(other, "K"), text("w"), nil)
		wantError(t, err, dsv.CodeDenied)
		_, err = narrow.CreateChild(ctx, dsv.ChildRequest{Namespace: other})
		wantError(t, err, dsv.CodeInvalid, "more rights than its parent")
		if got := treeOf(t, narrow, root, dsv.ListOptions{}); !slices.Equal(got, []string{"/a:K"}) {
			t.Errorf("it lists %v", got)
		}
		if got := must(narrow.Erase(ctx, own, nil)); got.Purged != 1 {
			t.Errorf("it has purged %d", got.Purged)
		}
	})
}
