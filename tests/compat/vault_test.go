package compat

import (
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// Vault's routes have no OpenAPI document. This test compares their tables, and TestData the answers of running nodes.
func TestVaultRoutes(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		return vaultRoutes(t, old).without(vaultRoutes(t, release.Tree))
	})
}

// vaultRoutes returns the method and the pattern of each row in a release's table of Vault's routes.
func vaultRoutes(t *testing.T, r *release.Release) facts {
	t.Helper()
	constants := map[string]ast.Expr{}
	var rows []*ast.CallExpr
	for _, file := range productFiles(t, r) {
		if file.Name.Name != "vault" {
			continue
		}
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
				constants[spec.Names[0].Name] = spec.Values[0]
			}
			if call, ok := node.(*ast.CallExpr); ok && len(call.Args) >= 2 {
				if name := types.ExprString(call.Fun); name == "reads" || name == "writes" {
					rows = append(rows, call)
				}
			}
		}
	}
	resolve := func(e ast.Expr) string {
		if value, ok := constants[types.ExprString(e)]; ok {
			e = value
		}
		return strings.Trim(strings.TrimPrefix(types.ExprString(e), "http.Method"), `"`)
	}
	routes := facts{}
	for _, row := range rows {
		if pattern := resolve(row.Args[1]); strings.HasPrefix(pattern, "/") {
			routes[strings.ToUpper(resolve(row.Args[0]))+" "+pattern] = true
		}
	}
	if !routes["GET /v1/{mount}/data/*"] || !routes["GET /v1/sys/health"] {
		t.Fatalf("the table of Vault's routes in %s was not understood: %v", r.Name, routes)
	}
	return routes
}

// vaultSession is what a client of Vault asks. It leaves no secret behind, so it can be repeated.
var vaultSession = []struct {
	request, body string
	status        int
}{
	{"POST secret/data/app/db", `{"data": {"user": "shop", "port": 1}}`, 200},
	{"PATCH secret/data/app/db", `{"data": {"port": 2}}`, 200},
	{"POST secret/data/app/db", `{"data": {}, "options": {"cas": 1}}`, 400},
	{"POST secret/metadata/app/db", `{"max_versions": 5, "custom_metadata": {"owner": "billing"}}`, 204},
	{"GET secret/data/app/db", "", 200},
	{"GET secret/subkeys/app/db", "", 200},
	{"GET secret/data/app/missing", "", 404},
	{"POST secret/delete/app/db", `{"versions": [1]}`, 204},
	{"GET secret/data/app/db?version=1", "", 404},
	{"POST secret/undelete/app/db", `{"versions": [1]}`, 204},
	{"POST secret/destroy/app/db", `{"versions": [1]}`, 204},
	{"GET secret/metadata/app/db", "", 200},
	{"LIST secret/metadata/app", "", 200},
	{"LIST secret/detailed-metadata/app", "", 200},
	{"GET secret/config", "", 200},
	{"GET sys/mounts", "", 200},
	{"GET sys/internal/ui/mounts/secret/app/db", "", 200},
	{"GET auth/token/lookup-self", "", 200},
	{"POST auth/token/create", `{"ttl": "1h"}`, 200},
	{"POST sys/capabilities-self", `{"paths": ["secret/data/app/db"]}`, 200},
	{"GET sys/health", "", 200},
	{"GET sys/seal-status", "", 200},
	{"GET sys/leader", "", 200},
	{"DELETE secret/data/app/db", "", 204},
	{"DELETE secret/metadata/app/db", "", 204},
}

// watchVaultRoutes plays vaultSession at an old node. The check is that the tree's node answers with the same statuses
// and fields.
func (old *oldCluster) watchVaultRoutes(t *testing.T) check {
	t.Helper()
	before := playVaultSession(t, old.Cluster)
	return check{"Vault's routes", func(t *testing.T) {
		report(t, before.without(playVaultSession(t, old.Cluster)))
	}}
}

// playVaultSession returns the fields of all answers.
func playVaultSession(t *testing.T, c *cluster.Cluster) facts {
	t.Helper()
	fields := facts{}
	for i, step := range vaultSession {
		method, path, _ := strings.Cut(step.request, " ")
		status, answer := request(t, c, method, c.Endpoint(0)+"/v1/"+path, step.body)
		if status != step.status {
			t.Errorf("%s: %d %s, want %d", step.request, status, answer, step.status)
		}
		if answer != "" {
			maps.Copy(fields, jsonFields(t, fmt.Sprintf("step %d, %s", i+1, step.request), answer))
		}
	}
	return fields
}
