package transfer

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Encode returns the secrets as one object of JSON or YAML, which [Importer.ReadFile] reads back.
func (all Secrets) Encode(asYAML bool) ([]byte, error) {
	values := map[string]*yaml.Node{}
	texts := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if texts[name] = string(all[name].Reveal()); !asYAML && !utf8.ValidString(texts[name]) {
			return nil, dsv.Invalid("", name+" is not text, which JSON cannot hold: export to YAML or to a folder")
		}
		values[name] = &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: texts[name]}
	}
	text, err := json.MarshalIndent(texts, "", "  ")
	if text = append(text, '\n'); asYAML {
		text, err = yaml.Marshal(values)
	}
	return text, err
}

// EncodeWithAttributes is like Encode for YAML, but also writes the attributes of each secret.
func (all Secrets) EncodeWithAttributes(attrs map[string]Attributes) (text []byte) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		text = secretfile.AppendYAML(text, name, all[name].Reveal(), attrs[name])
	}
	return text
}

// EncodeEnv returns the secrets as variables in a dialect. It refuses names and values that the dialect cannot hold.
func (all Secrets) EncodeEnv(to dotenv.Dialect) ([]byte, error) {
	text, faults := to.Export(all)
	if len(faults) > 0 {
		return nil, exportRefusal(faults)
	}
	defer clear(text)
	return slices.Concat(to.Declaration(), text), nil
}

func exportRefusal(faults []dsv.Fault) error {
	const detail = "nothing was exported: leave these out with --except, or choose another --format"
	return &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Faults: faults, Detail: detail}
}

// EncodeShellExport is EncodeEnv for a shell, with a last line that exports all names to the programs that it starts.
func (all Secrets) EncodeShellExport() ([]byte, error) {
	text, err := all.EncodeEnv(shell())
	if err != nil || len(all) == 0 {
		return text, err
	}
	defer clear(text)
	return slices.Concat(text, exportLine(slices.Sorted(maps.Keys(all)))), nil
}

func exportLine(names []string) []byte { return []byte("export " + strings.Join(names, " ") + "\n") }

// CheckValuesSuffice refuses an export of only the values, if their import would give secrets that last longer or read
// differently.
func (all Secrets) CheckValuesSuffice(attrs map[string]Attributes) error {
	faults := lists.FilterMap(slices.Sorted(maps.Keys(all)), func(name string) (dsv.Fault, bool) {
		with := attrs[name]
		if hasOwnExpiry := !with.Expires.IsZero() && with.TTLSeconds == 0; hasOwnExpiry {
			return dsv.Fault{Name: name, Code: dsv.CodeInvalid, Detail: "would never expire after an import"}, true
		}
		return dsv.Fault{Name: name, Code: dsv.CodeInvalid, Detail: "would be plain text after an import, and no JSON object"}, with.JSON
	})
	if len(faults) == 0 {
		return nil
	}
	const detail = "nothing was exported: write YAML with --with-metadata, or give --with-metadata=false for only the values"
	return &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Faults: faults, Detail: detail}
}

// CountDue counts the secrets whose due date an export of only the values would lose.
func (all Secrets) CountDue(attrs map[string]Attributes) (count int) {
	for name, value := range all {
		if due := attrs[name].Due; !due.IsZero() && !due.Equal(request.CertificateExpiry(value).Time) {
			count++
		}
	}
	return count
}

// WriteFolder creates dir with a file for each secret. It writes all files or none.
func (all Secrets) WriteFolder(dir string, note output.NoteFunc) error {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		path := strings.Split(strings.Replace(name, ":", "/", 1), "/")
		if slices.ContainsFunc(path, outfile.IsReserved) {
			return dsv.Invalid("", name+" cannot be the name of a file on this system: export to a file")
		}
		for i := 1; i < len(path); i++ {
			if _, clash := all[fieldName(path[:i])]; clash {
				return dsv.Invalid("", fieldName(path[:i])+" is a secret and a namespace, and a folder can hold only one of that name: export to a file")
			}
		}
	}
	temp, err := disk.MkdirPrivate(filepath.Dir(dir), ".dsv-export-")
	if err != nil {
		return outfile.WriteError(dir, err)
	}
	defer disk.RemoveAll(temp)
	for name, v := range all {
		file := filepath.Join(temp, strings.Replace(name, ":", "/", 1))
		if _, err := os.Lstat(file); err == nil || strings.Contains("/"+strings.Replace(name, ":", "/", 1), "/.") ||
			strings.EqualFold(filepath.Base(file), "HEAD") { // git runs commands from a config file in .git or beside a HEAD file.
			return dsv.Invalid("", name+" would be in a hidden folder, could make one a git repository, or has the name of another secret or namespace: export to a file")
		}
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return outfile.WriteError(filepath.Join(dir, name), err)
		}
		if err := os.WriteFile(file, v.Reveal(), 0o600); err != nil {
			return outfile.WriteError(filepath.Join(dir, name), err)
		}
	}
	note("exporting %s", output.Pluralize(len(all), "secret"))
	return outfile.WriteError(dir, os.Rename(temp, dir))
}
