package gateway_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestAuthorizeAndCanAgree(t *testing.T) {
	app, _ := auth.ParsePrefix("app")
	all, _ := auth.ParsePrefix("")
	other, _ := auth.ParsePrefix("other")
	tok := auth.NewToken()
	grant := auth.Grant{ID: tok.ID, Key: tok.Public(), Verbs: auth.Read | auth.List, Prefixes: []auth.Prefix{app}}
	caller, err := auth.NewTokenSet(1, []auth.Grant{grant}).Authenticate(auth.NewSigner("test", tok), 0)
	if err != nil {
		t.Fatal(err)
	}
	s := &gateway.Session{Caller: caller}
	mine, theirs := path("K"), core.Path("other", "K")
	for _, tt := range []struct {
		access gateway.Access
		want   dsv.Code
	}{
		{gateway.Access{}, dsv.CodeDenied},
		{gateway.Access{Verbs: auth.Read, Path: mine}, dsv.CodeDenied},
		{gateway.OnSecret(auth.Read, mine), ""},
		{gateway.OnSecret(auth.Read, theirs), dsv.CodeDenied},
		{gateway.OnSecret(auth.Read, dsv.Path{NS: mine.NS}), dsv.CodeDenied},
		{gateway.OnSecret(auth.Read|auth.Update, mine), dsv.CodeDenied},
		{gateway.OnSecret(0, mine), dsv.CodeDenied},
		{gateway.OnNamespace(auth.Read|auth.List, mine.NS), ""},
		{gateway.OnNamespace(auth.Read|auth.Update, mine.NS), dsv.CodeDenied},
		{gateway.AnyOnNamespace(auth.Read|auth.Update, mine.NS), ""},
		{gateway.AnyOnNamespace(auth.Read|auth.Update, theirs.NS), dsv.CodeDenied},
		{gateway.AnyOnNamespace(auth.Create|auth.Update, mine.NS), dsv.CodeDenied},
		{gateway.Access{Scope: gateway.ScopeTree, Verbs: auth.List, Tree: all}, ""},
		{gateway.Access{Scope: gateway.ScopeTree, Verbs: auth.List, Tree: other}, dsv.CodeDenied},
		{gateway.OnCluster(), dsv.CodeAdministration},
	} {
		if err := s.Authorize(tt.access); dsv.CodeOf(err) != tt.want || s.Can(tt.access) != (err == nil) {
			t.Errorf("%+v: Authorize %v, Can %v, want %q", tt.access, err, s.Can(tt.access), tt.want)
		}
		if new(gateway.Session).Can(tt.access) {
			t.Errorf("%+v is allowed without a caller", tt.access)
		}
	}
}

// No code of the gateway but access.go may ask an auth.Caller for its rights, or verify an admin.
func TestOneFileDecidesAccess(t *testing.T) {
	const decider = "../gateway/access.go"
	files := token.NewFileSet()
	inDecider := 0
	visit := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, use := range accessDecisions(file) {
			if filepath.ToSlash(name) == decider {
				inDecider++
			} else {
				t.Errorf("%s: %s bypasses Session.Authorize and Session.Can", files.Position(use.Pos()), use.Name)
			}
		}
		return nil
	}
	for _, dir := range []string{"../api", "../gateway", "../gatewayenv"} {
		if err := filepath.WalkDir(dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	if inDecider == 0 {
		t.Errorf("no decision was found in %s, so this test sees nothing", decider)
	}
}

func TestAccessDecisionsAreFound(t *testing.T) {
	for code, want := range map[string]int{
		"s.Caller.Allow(v, ns, key)":            1,
		"c := s.Caller; c.AllowObserve()":       1,
		"allow := s.Caller.Allow; allow(v)":     1,
		"rep.VerifyAdmin(id, signed)":           1,
		"lines.Allow(line); s.Authorize(whole)": 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() {"+code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(accessDecisions(file)); got != want {
			t.Errorf("%s: %d decisions, want %d", code, got, want)
		}
	}
}

// accessDecisions returns the uses of VerifyAdmin and of any method of auth.Caller but those that describe it or its child.
// It goes by name, and knows the Allow methods of package limit by their single argument.
func accessDecisions(file *ast.File) (uses []*ast.Ident) {
	ofLimit := map[*ast.SelectorExpr]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if fun, ok := n.Fun.(*ast.SelectorExpr); ok {
				ofLimit[fun] = fun.Sel.Name == "Allow" && len(n.Args) == 1
			}
		case *ast.SelectorExpr:
			_, ofCaller := reflect.TypeFor[*auth.Caller]().MethodByName(n.Sel.Name)
			describes := slices.Contains([]string{"String", "Describe", "Narrowing", "Narrowed"}, n.Sel.Name)
			decides := ofCaller && !describes && !ofLimit[n]
			if decides || n.Sel.Name == "VerifyAdmin" {
				uses = append(uses, n.Sel)
			}
		}
		return true
	})
	return uses
}
