package secretfile

import (
	"bytes"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var extensions = map[string]Format{
	".env": Env, ".json": JSON, ".jsonc": JSON, ".yaml": YAML, ".yml": YAML, ".toml": TOML, ".ini": INI, ".cfg": INI, ".cnf": MySQL,
	".properties": Properties, ".csv": CSV, ".tsv": CSV,
}

// Hint returns the format that the name of a file suggests, or "".
func Hint(name string) Format {
	name = strings.ToLower(filepath.Base(name))
	format, known := extensions[filepath.Ext(name)]
	switch {
	case name == "my.ini":
		return MySQL
	case !known && strings.HasPrefix(name, ".env"):
		return Env
	}
	return format
}

var (
	comments = regexp.MustCompile(`^(?:\s+|(?:#|;|//).*)*`)
	section  = regexp.MustCompile(`(?m)^[ \t]*\[\[?[^\[\]{},\n]+\]\]?[ \t]*(?:[#;].*)?$`)

	mysqlGroup = lazy.Regexp(`(?mi)^[ \t]*\[(?:client|mysql|maria|xtrabackup)`)
	onlyMySQL  = lazy.Regexp(`(?mi)^[ \t]*(?:\[(?:mysqld|mysqldump|mysqladmin|client-server|client-mariadb|mariadbd)\]|!include(?:dir)? )`)
	onlyEnv    = lazy.Regexp(`(?m)^(?:export [A-Za-z_]\w*=|[\w.-]+=(?:'[^'\n]*[^'\\\n]|"[^"\n]*[^"\\\n])$)`) // export, or a quote that stays open
	likeINI    = lazy.Regexp(`(?m)^[^=\n]*[ \t]=|[ \t];`)                                                    // a blank before a = or before a comment

	// These match the beginning of a text, after its comments.
	yamlStart   = regexp.MustCompile(`^(?:%YAML|---(?:\s|$)|- |[^=\n]*:(?:\s|$))`)
	flowStart   = regexp.MustCompile(`^\{\s*[\w']`)
	jsonStart   = regexp.MustCompile(`^(?:\{|/\*|\[\s*(?:[{\]]|"[^"]*"\s*(?:,|\]\s*$)|\[[^\]\n]*,|\[\s*[\[{])|\[\n)`)
	dotnetStart = regexp.MustCompile(`^(?:[\w.-]+ = .*\n)*[\w.-]+(?::[\w.-]+)+ =(?: |\n|$)`) // as dotnet user-secrets list prints
	vaultTable  = lazy.Regexp(`^(?:=+ (?:Secret Path|Metadata|Data) =+\n|Key +Value\n--- +-----\n)`)
	otherTable  = lazy.Regexp(`^(?:[┌╭]─|\+-{3,}.*\+\n|-{8,}\n\||[\w ]+\n-{3,}(?: +-{3,})+\n)`)
	wrapped     = lazy.Regexp(`^(?:[A-Za-z0-9+/]{40,}\n)+[A-Za-z0-9+/]*=*\s*$`)
	padded      = lazy.Regexp(`^([A-Za-z0-9]{6,}={1,2})(?:[-:.|$]\S*)?\s*$`)
)

// Detect returns the format of a text. The name of its file only decides between formats that the text could both have.
// The error continues a sentence that begins with that name.
func Detect(name string, text []byte) (Format, error) {
	text = normalize(text)
	defer clear(text)
	hint := Hint(name)
	start := text[len(comments.Find(text)):]
	start = start[:min(len(start), headSize)]
	if err := checkKnownUnsupported(start, hint); err != nil {
		return "", err
	}
	switch {
	case hint == Properties && !(onlyEnv().Match(start) && IsEnv(text)) && !jsonStart.Match(start): // Java's "name: value" is not YAML.
		return Properties, nil
	case strings.EqualFold(filepath.Ext(name), ".cfg") && IsEnv(text): // Shell scripts keep their variables in such files.
		return Env, nil
	case jsonStart.Match(start):
		couldBeYAML := hint == YAML || hint != JSON && flowStart.Match(start)
		if couldBeYAML && !parses(text, JSON) {
			return YAML, nil
		}
		return JSON, nil
	case hint == CSV && hasCSVHeader(text) && !IsEnv(text):
		return CSV, nil
	case yamlStart.Match(start) && start[0] != '[' && hint != INI && hint != MySQL:
		return YAML, nil
	}
	return detectAssignments(text, start, hint), nil
}

// checkKnownUnsupported returns an error with advice for a text that is clearly not a file of names and values.
func checkKnownUnsupported(start []byte, hint Format) error {
	const whole = "store it whole with dsvctl secret put KEY @FILE"
	switch {
	case bytes.HasPrefix(start, []byte("```")):
		return errors.New("begins with the ``` of Markdown: remove those lines")
	case bytes.HasPrefix(start, []byte("-----BEGIN ")):
		return errors.New("is a key or certificate, and has no names: store it with dsvctl secret put KEY @FILE")
	case bytes.HasPrefix(start, []byte("<")) && !bytes.HasPrefix(start, []byte("<<")):
		return errors.New("is XML, which cannot be imported: convert it to JSON, or " + whole)
	case vaultTable().Match(start):
		return errors.New("is a table of Vault or OpenBao, which does not show values exactly: import what bao kv get -format=json prints")
	case otherTable().Match(start):
		return errors.New("is a table, which does not show values exactly: have the tool print JSON, and import that")
	case hint != Env && isOneValue(start):
		return errors.New("looks like one value in base64, and has no names: " + whole + ". If it is NAME=value, give --format env")
	}
	return nil
}

// isOneValue reports whether the = in a text is the padding of base64, so that a part of the value would
// be taken for a name.
func isOneValue(start []byte) bool {
	if wrapped().Match(start) {
		return true
	}
	m := padded().FindSubmatch(start)
	if m == nil || len(m[1])%4 != 0 {
		return false
	}
	isWord := bytes.Equal(m[1], bytes.ToLower(m[1])) || bytes.Equal(m[1], bytes.ToUpper(m[1]))
	return !isWord
}

// detectAssignments chooses among the formats whose lines are like NAME=value.
func detectAssignments(text, start []byte, hint Format) Format {
	first, _, _ := bytes.Cut(start, []byte("\n"))
	switch {
	case hint == MySQL && mysqlGroup().Match(start), hint != TOML && onlyMySQL().Match(start) && !IsEnv(text):
		return MySQL
	case hint == MySQL: // OpenSSL has the same extension.
		return hintOrEnv(text, INI)
	case hint == TOML, hint == INI:
		return hintOrEnv(text, hint)
	case (hint == JSON || hint == YAML) && !bytes.Contains(first, []byte("=")) && !section.Match(first):
		return hint // Its parser says best what is wrong.
	case IsEnv(text):
		return Env
	case hint == CSV, beginsWithCSVHeader(text):
		return CSV
	case hint == Env && !bytes.HasPrefix(start, []byte("[")):
		return Env
	case parses(text, TOML):
		return TOML
	case hasSectionOutsideValues(text), dotnetStart.Match(start):
		return INI
	}
	return Env
}

// hintOrEnv returns Env for a .env file that its extension's format cannot read plainly, and else that format.
func hintOrEnv(text []byte, hint Format) Format {
	if checkDepth(text, hint) != nil || !IsEnv(text) {
		return hint
	}
	content, err := Read(text, hint)
	isAmbiguous := slices.ContainsFunc(content.Fields, func(f Field) bool { return f.Ambiguity != "" })
	if err != nil || onlyEnv().Match(text) || isAmbiguous && !likeINI().Match(text) {
		return Env
	}
	return hint
}

func hasCSVHeader(text []byte) bool {
	h, _ := findCSVHeader(text, chosenColumns{})
	return h != nil
}

func beginsWithCSVHeader(text []byte) bool {
	h, _ := findCSVHeader(text, chosenColumns{})
	return h != nil && !bytes.Contains(bytes.TrimPrefix(text[:h.end], []byte("sep=")), []byte("="))
}

// hasSectionOutsideValues reports whether a text has a line like [section] with no open quote above it, which would
// make it a part of a value.
func hasSectionOutsideValues(text []byte) bool {
	found := section.FindIndex(text)
	if found == nil {
		return false
	}
	for line := range bytes.Lines(text[:found[0]]) {
		_, value, _ := bytes.Cut(line, []byte("="))
		value = bytes.TrimSpace(value)
		isComment := len(comments.Find(line)) == len(line)
		if !isComment && bytes.IndexAny(value, "\"'`") == 0 && bytes.Count(value, value[:1])%2 == 1 {
			return false
		}
	}
	return true
}

// IsEnv reports whether a text is also a well-formed .env file, and not too long for one.
func IsEnv(text []byte) bool {
	if dotenv.ParseExcess(text) != "" {
		return false
	}
	file, faults := dotenv.Parse(text)
	isSection := func(x dotenv.Assignment) bool { return x.NameOnly && x.Name[0] == '[' }
	return len(faults) == 0 && !slices.ContainsFunc(file.Assignments(), isSection)
}

func parses(text []byte, format Format) bool {
	_, err := Read(text, format)
	return err == nil
}
