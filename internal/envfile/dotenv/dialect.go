package dotenv

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Dialect is an output format, named after the program that will read it. The zero Dialect is smart.
type Dialect struct {
	d    *dialect
	name string // of a k8s Secret
}

// dialect describes how to write for one reader, and how that reader parses.
type dialect struct {
	name           string
	read           func(text []byte) ([]entry, []dsv.Fault) // nil for a dialect that has write
	quotings       []quoting                                // tried in this order for a whole value
	escapes        string                                   // the bytes that need a back-slash in "..."; "" if there are no such quotes
	lineEnd        bool                                     // "..." has \n and \r for line ends
	foldsCRLF      bool                                     // CR LF in quotes is read as LF
	raw            bool                                     // quotes have no escapes, and hold everything but the quote itself
	canBeBare      func(value []byte, export bool) bool     // reports whether a value may stand without quotes
	expandsOn      string                                   // what begins an active part: any of these bytes, or "${" as a whole
	allowsNameOnly bool                                     // accepts a name without a value
	exports        bool                                     // accepts export before a name
	utf8           bool                                     // refuses invalid UTF-8
	write          func(name string, all []entry) []byte    // writes a document that is no .env file; name is that of a k8s Secret
	names          func(string) bool                        // reports whether a name is allowed; nil allows all
}

// quoting is one way to quote a value.
type quoting struct {
	quote byte
	clean bool // only where nothing but line ends would need an escape; they stay literal
}

// entry is one assignment as a dialect reads it.
type entry struct {
	parsedValue
	name     string
	line     int
	nameOnly bool
}

const shellEscapes = "\\\"$`"

var (
	smart = &dialect{
		name: "smart", read: smartGrammar.entries,
		quotings: []quoting{{}, {'"', true}, {'\'', false}, {'"', false}},
		escapes:  shellEscapes, lineEnd: true, foldsCRLF: true, canBeBare: isSafeBare, expandsOn: "$`", allowsNameOnly: true, exports: true,
	}
	compose = &dialect{
		name: "compose", read: composeGrammar.entries,
		quotings: []quoting{{}, {'"', true}, {'\'', false}, {'"', false}},
		escapes:  "\\\"$", lineEnd: true, canBeBare: isSafeBare, expandsOn: "$", allowsNameOnly: true, exports: true,
	}
	sh = &dialect{
		name: "sh", read: readSh,
		quotings: []quoting{{}, {'\'', false}, {'"', false}},
		escapes:  shellEscapes, canBeBare: isSafeBare, expandsOn: "$`~{", exports: true,
	}
	systemd = &dialect{
		name: "systemd", read: readSystemd,
		quotings: []quoting{{}, {'"', false}},
		escapes:  shellEscapes, canBeBare: isSafeBare, utf8: true,
	}
	docker = &dialect{
		name: "docker", read: readDocker,
		quotings:  []quoting{{}},
		canBeBare: func([]byte, bool) bool { return true }, allowsNameOnly: true, utf8: true,
	}
	noBrackets = func(name string) bool { return !strings.ContainsAny(name, "[]") }
	quotes     = []quoting{{}, {'\'', false}, {'`', false}, {'"', false}}
	npm        = &dialect{name: "dotenv", read: jsGrammar{}.entries, names: noBrackets, quotings: quotes, raw: true, canBeBare: isSafeOutsideShell, exports: true, utf8: true}
	node       = &dialect{name: "node", read: jsGrammar{node: true}.entries, names: noBrackets, quotings: quotes, raw: true, canBeBare: isSafeOutsideShell, exports: true, utf8: true}
	next       = &dialect{name: "next", read: jsGrammar{next: true}.entries, names: noBrackets, quotings: quotes, raw: true, canBeBare: isSafeOutsideShell, exports: true, utf8: true}
	dotenvx    = &dialect{name: "dotenvx", read: jsGrammar{expands: true}.entries, names: noBrackets, quotings: quotes, raw: true, canBeBare: isSafeOutsideShell, expandsOn: "$`", exports: true, utf8: true}
	python     = &dialect{
		name: "python", read: readPython,
		quotings: []quoting{{}, {'"', false}},
		escapes:  "\\\"", lineEnd: true, foldsCRLF: true, canBeBare: isSafeOutsideShell, expandsOn: "${", allowsNameOnly: true, exports: true, utf8: true,
	}
	dialects = []*dialect{
		smart, node, npm, next, dotenvx, python, docker, compose, systemd, sh,
		{name: "fish", write: fishLayout.write, names: shellName, utf8: true},
		{name: "powershell", write: powershellLayout.write, utf8: true},
		{name: "json", write: jsonLayout.write, utf8: true},
		{name: "yaml", write: yamlLayout.write, utf8: true},
		{name: "k8s", write: writeOpaqueSecret, names: noBrackets},
		{name: "github", write: writeGitHub, names: githubName, utf8: true},
	}
)

// ParseDialect returns the dialect s names, one of Dialects, or k8s:NAME, where NAME
// is that of the Secret ("env" if not given). The error is a *dsv.Error of KindInvalid.
func ParseDialect(s string) (Dialect, error) {
	word, name, named := strings.Cut(s, ":")
	switch i := slices.Index(Dialects(), word); {
	case i < 0:
		return Dialect{}, dsv.Invalid("dialect", "is not one of "+strings.Join(Dialects(), ", "))
	case named && word != "k8s":
		return Dialect{}, dsv.Invalid("dialect", "only k8s takes a name")
	case named && (len(name) > 253 || !subdomain.MatchString(name)):
		return Dialect{}, dsv.Invalid("dialect", "has a Secret name that Kubernetes refuses")
	case dialects[i] == smart:
		return Dialect{}, nil
	default:
		return Dialect{dialects[i], name}, nil
	}
}

// Dialects lists the names that ParseDialect takes.
func Dialects() []string {
	return lists.Map(dialects, func(d *dialect) string { return d.name })
}

func (d Dialect) resolved() *dialect { return cmp.Or(d.d, smart) }

// subdomain matches a DNS-1123 subdomain, which the name of a Secret must be.
var subdomain = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$`)

// Read returns the variables of a .env file as the dialect's program reads them. It looks for no references.
// A value in which that program would expand a variable is a fault. The dialect must be one of .env files.
func (d Dialect) Read(text []byte) ([]Variable, []dsv.Fault) {
	entries, faults := d.resolved().read(text)
	var out []Variable
	for _, e := range entries {
		if len(d.resolved().activeAt(e.parsedValue)) > 0 {
			faults = append(faults, invalid(e.line, e.name, "is built from other variables: write its value out, or skip it with --except "+e.name))
		} else if !e.nameOnly {
			out = append(out, Variable{e.name, dsv.SecretOf(e.value)})
		}
	}
	return out, faults
}
