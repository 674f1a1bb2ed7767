package control

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/dsvault/dsv"

// purePackages may be used freely. Package meta has a guard of its own.
var purePackages = []string{
	"bytes", "cmp", "crypto/sha256", "crypto/subtle", "encoding/binary", "encoding/hex", "errors", "slices", "strings",
	"google.golang.org/protobuf/proto", module + "/internal/format", module + "/internal/meta", module + "/internal/meta/metapb",
}

// pureNames lists what may be used of the packages that can also read a clock, draw at random or do I/O.
var pureNames = map[string][]string{
	"fmt": {"Errorf", "Sprintf"},
	module: {
		"E", "Error", "Invalid", "LogPlaces", "MicrosPerSecond", "KindConflict", "KindDenied", "KindNotFound",
		"CodeAdministration", "CodeExists", "CodeNotFound", "CodeVersionMismatch", "ParseNamespace", "Protected", "IsClusterAudience",
	},
	module + "/internal/access/auth": {
		"Admin", "Backup", "Change", "FromProto", "Grant", "IsID", "NewTokenSet", "Operator", "SigningScope", "VerifySetting", "VerifySettingAny",
		"TokenKey", "TokenSet", "TokenType",
		"BindingType", "IDPrefix", "IssuerType", "ItemPath", "ItemType", "ParseItem", "RoleType",
		"BindsEmail", "CheckIssuerAt", "CheckRulesAt", "RoleNames", "RolesOf",
		"IsLogoutID", "LogoutType", "ParseLogout", "TargetOf",
		"Everything", "Manage", "OwnerOf", "Prefix",
		"IsTemporary", "Widens",
		"CheckAudiences", "ErrOrdinaryAudience",
		"Binding", "CheckBindingMode", "CheckSameMode", "Issuer", "Policy",
	},
	module + "/internal/access/control/datastore": {"Codec", "Field", "Index", "ItemRows", "NewType", "Set", "Text", "Time", "Type"},
	module + "/internal/commitlog":                {"Control", "Record"},
	module + "/internal/store":                    {"ErrCorrupt", "ErrNotFound", "Event", "Page", "Row", "Scan", "Txn", "Value"},
}

// All nodes must get the same rows from the same records. So the machine uses nothing impure, and nothing whose
// result depends on scheduling, the order of a map, or the processor.
func TestMachineIsPure(t *testing.T) {
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
	if len(names) == 0 {
		t.Fatal("no source files")
	}
	for _, name := range names {
		for _, fault := range impurities(t, name, nil) {
			t.Errorf("%s %s", name, fault)
		}
	}
}

func TestImpuritiesAreFound(t *testing.T) {
	for _, source := range []string{
		`import "time"`,
		`import other "bytes"`,
		`import "` + module + `/internal/access/auth"; var _ = auth.NewToken()`,
		`func f() { go f() }`,
		`var _ chan int`,
		`var _ map[int]int`,
		`var _ = 0.5`,
		`var _ float64`,
	} {
		if faults := impurities(t, "bad.go", "package control; "+source); len(faults) != 1 {
			t.Errorf("%s: %q, want one fault", source, faults)
		}
	}
}

// impurities parses a file, or source if that is not nil, and lists what a deterministic machine must not have.
func impurities(t *testing.T, name string, source any) (faults []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	restricted := map[string][]string{} // by package name
	for _, spec := range file.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value)
		allowed, partly := pureNames[imported]
		if partly {
			restricted[path.Base(imported)] = allowed
		}
		if spec.Name != nil || !partly && !slices.Contains(purePackages, imported) {
			faults = append(faults, "imports "+imported)
		}
	}
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.GoStmt, *ast.SelectStmt, *ast.ChanType:
			faults = append(faults, "has a goroutine or a channel")
		case *ast.MapType:
			faults = append(faults, "has a map")
		case *ast.BasicLit:
			if n.Kind == token.FLOAT {
				faults = append(faults, "has a float")
			}
		case *ast.Ident:
			if n.Name == "float32" || n.Name == "float64" {
				faults = append(faults, "has a float")
			}
		case *ast.SelectorExpr:
			pkg, ok := n.X.(*ast.Ident)
			if ok && restricted[pkg.Name] != nil && !slices.Contains(restricted[pkg.Name], n.Sel.Name) {
				faults = append(faults, "uses "+pkg.Name+"."+n.Sel.Name)
			}
		}
	}
	return faults
}
