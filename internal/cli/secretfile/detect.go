package secretfile

import (
	"bytes"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/dotenv"
)

var extensions = map[string]Format{
	".env": Env, ".json": JSON, ".jsonc": JSON, ".yaml": YAML, ".yml": YAML, ".toml": TOML, ".ini": INI, ".cfg": INI, ".cnf": INI,
}

// Hint returns the format that the name of a file suggests, or "".
func Hint(name string) Format {
	name = strings.ToLower(filepath.Base(name))
	format, known := extensions[filepath.Ext(name)]
	if !known && strings.HasPrefix(name, ".env") {
		return Env
	}
	return format
}

var (
	comments = regexp.MustCompile(`^(?:\s+|(?:#|;|//).*)*`)
	section  = regexp.MustCompile(`(?m)^[ \t]*\[\[?[^\[\]{},\n]+\]\]?[ \t]*(?:[#;].*)?$`)

	// These match the beginning of a text, behind its comments.
	yamlStart   = regexp.MustCompile(`^(?:%YAML|---(?:\s|$)|- |[^=\n]*:(?:\s|$))`)
	flowStart   = regexp.MustCompile(`^\{\s*[\w']`)
	jsonStart   = regexp.MustCompile(`^(?:\{|/\*|\[\s*(?:[{\]]|"[^"]*"\s*,)|\[\n)`)
	dotnetStart = regexp.MustCompile(`^(?:[\w.-]+ = .*\n)*[\w.-]+(?::[\w.-]+)+ *=`) // as dotnet user-secrets list prints
)

// Detect tells the format of a text. The name of its file decides only between formats that the text could
// both have. The error continues a sentence that begins with that name.
func Detect(name string, text []byte) (Format, error) {
	text = normalize(text)
	defer clear(text)
	hint := Hint(name)
	start := text[len(comments.Find(text)):]
	extension := strings.ToLower(filepath.Ext(name))
	switch {
	case bytes.HasPrefix(start, []byte("```")):
		return "", errors.New("begins with the ``` of Markdown: remove those lines")
	case bytes.HasPrefix(start, []byte("-----BEGIN ")):
		return "", errors.New("is a key or certificate, and has no names: store it with dsvctl secret put KEY @FILE")
	case bytes.HasPrefix(start, []byte("<")) && !bytes.HasPrefix(start, []byte("<<")):
		return "", errors.New("is XML, which cannot be imported: convert it to JSON, or store it whole with dsvctl secret put KEY @FILE")
	case extension == ".properties" && bytes.ContainsAny(start, `\"'`):
		return "", errors.New("has back-slashes or quotes, which Java reads in its own way: convert it to JSON, or give --format env")
	case extension == ".properties": // Java's "name: value" is not YAML, and its "name:value=" is not INI.
		return Env, nil
	case extension == ".cfg" && parses(text, Env): // Shell scripts keep their variables in such files.
		return Env, nil
	case jsonStart.Match(start):
		couldBeYAML := hint == YAML || hint != JSON && flowStart.Match(start)
		if couldBeYAML && !parses(text, JSON) {
			return YAML, nil
		}
		return JSON, nil
	case yamlStart.Match(start) && start[0] != '[' && hint != INI:
		return YAML, nil
	}
	return detectAssignments(text, start, hint), nil
}

// detectAssignments chooses among the formats whose lines are like NAME=value.
func detectAssignments(text, start []byte, hint Format) Format {
	first, _, _ := bytes.Cut(start, []byte("\n"))
	switch {
	case hint == TOML, hint == INI:
		return hint
	case (hint == JSON || hint == YAML) && !bytes.Contains(first, []byte("=")) && !section.Match(first):
		return hint // Its parser says best what is wrong.
	case parses(text, Env), hint == Env && !bytes.HasPrefix(start, []byte("[")):
		return Env
	case parses(text, TOML):
		return TOML
	case section.Match(text), dotnetStart.Match(start):
		return INI
	}
	return Env
}

func parses(text []byte, format Format) bool {
	if format == Env {
		file, faults := dotenv.Parse(text)
		isSection := func(x dotenv.Assignment) bool { return x.Alone && x.Name[0] == '[' }
		return len(faults) == 0 && !slices.ContainsFunc(file.Assignments(), isSection)
	}
	_, err := Read(text, format)
	return err == nil
}
