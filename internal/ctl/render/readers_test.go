package render

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"
	"gopkg.in/ini.v1"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
)

// reader returns the value of k in each text.
type reader = func(t *testing.T, texts []string) []string

type readerCase struct {
	name string
	dialect
	count int // of random values
	read  reader
}

// TestReadersGetTheValue has libraries of Go and the system's shell read random values at each place.
func TestReadersGetTheValue(t *testing.T) {
	count := long.Choose(12, 200)
	for _, c := range []readerCase{
		{"yaml", yamlDialect, count, each(decoded(yaml.Unmarshal))},
		{"compose", composeDialect, count / 3, each(readCompose)},
		{"json", jsonDialect, count, each(decoded(json.Unmarshal))},
		{"toml", tomlDialect, count, each(decoded(toml.Unmarshal))},
		{"xml", xmlDialect, count, each(readXML)},
		{"xml in ISO 8859-1", latinXMLDialect, count, each(readXML)},
		{"go-ini", goINIDialect, count, each(readGoINI)},
		{"sh", shellDialect, count, sourcedBy("sh")},
	} {
		t.Run(c.name, func(t *testing.T) { c.check(t, c.count, c.read) })
	}
}

// TestRealReaders does the same with other people's programs, as far as they are installed. make test-readers runs it.
func TestRealReaders(t *testing.T) {
	if os.Getenv("DSV_READERS") == "" {
		t.Skip("make test-readers runs this")
	}
	const element = "(lambda a: a.get('k') if len(a) == 0 else a[0].text or '')(xml.etree.ElementTree.parse(f).getroot())"
	for _, c := range []readerCase{
		{"PyYAML", yamlDialect, 200, python("yaml", "yaml.safe_load(f)['k']")},
		{"json", jsonDialect, 200, python("json", "json.load(f)['k']")},
		{"tomllib", tomlDialect, 200, python("tomllib", "tomllib.load(f)['k']")},
		{"expat", xmlDialect, 200, python("xml.etree.ElementTree", element)},
		{"expat in ISO 8859-1", latinXMLDialect, 200, python("xml.etree.ElementTree", element)},
		{"configparser", configParserDialect, 200, python("configparser", "(c := configparser.ConfigParser(), c.read(f.name, 'utf-8'))[0]['s']['k']")},
		{"java", propertiesDialect, 200, java},
		{"php", phpDialect, 200, php},
		{"bash", shellDialect, 100, sourcedBy("bash")},
		{"zsh", shellDialect, 100, sourcedBy("zsh")},
		{"git", gitDialect, 100, eachFile("git", "", "\n", "config", "--get", "--file=FILE", "s.k")},
		{"mysql", mysqlDialect, 100, eachFile("my_print_defaults", "--k=", "\n", "--defaults-file=FILE", "s")},
		{"docker-compose", composeDialect, 20, dockerCompose},
	} {
		t.Run(c.name, func(t *testing.T) { c.check(t, c.count, c.read) })
	}
}

func each(read func(text string) (string, error)) reader {
	return func(_ *testing.T, texts []string) []string {
		return lists.Map(texts, func(text string) string {
			value, err := read(text)
			if err != nil {
				return "error: " + err.Error()
			}
			return value
		})
	}
}

func decoded(unmarshal func([]byte, any) error) func(string) (string, error) {
	return func(text string) (string, error) {
		var document map[string]any
		err := unmarshal([]byte(text), &document)
		if list, ok := document["k"].([]any); ok && len(list) == 1 {
			return fmt.Sprint(list[0]), err
		}
		if day, ok := document["k"].(toml.LocalDate); ok {
			return day.String(), err
		}
		if number, ok := document["k"].(float64); ok {
			return strconv.FormatFloat(number, 'f', -1, 64), err
		}
		return fmt.Sprint(document["k"]), err
	}
}

func readXML(text string) (string, error) {
	var a struct {
		Attribute string `xml:"k,attr"`
		Element   string `xml:"k"`
	}
	d := xml.NewDecoder(strings.NewReader(text))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) {
		latin, err := io.ReadAll(r)
		return strings.NewReader(string(lists.Map(latin, func(c byte) rune { return rune(c) }))), err
	}
	err := d.Decode(&a)
	return a.Attribute + a.Element, err
}

func readGoINI(text string) (string, error) {
	file, err := ini.Load([]byte(text))
	if err != nil {
		return "", err
	}
	return file.Section("s").Key("k").String(), nil
}

// readCompose reads with the library that Docker Compose is built on.
func readCompose(text string) (string, error) {
	files := types.ConfigDetails{ConfigFiles: []types.ConfigFile{{Filename: "compose.yaml", Content: []byte(text)}}}
	project, err := loader.LoadWithContext(context.Background(), files, func(o *loader.Options) {
		o.SetProjectName("p", true)
		o.SkipValidation = true
	})
	if err != nil {
		return "", err
	}
	return lastOf(project.Services["s"].Command, project.Services["s"].Environment), nil
}

// lastOf returns the last argument of a service, or else its variable k.
func lastOf(command []string, environment map[string]*string) string {
	switch {
	case len(command) > 0:
		return command[len(command)-1]
	case environment["k"] != nil:
		return *environment["k"]
	}
	return "no value"
}

func dockerCompose(t *testing.T, texts []string) []string {
	printed := eachFile("docker-compose", "", "", "-p", "p", "-f", "FILE", "config", "--format", "json")(t, texts)
	return each(func(text string) (string, error) {
		var project struct {
			Services map[string]struct {
				Command     []string
				Environment map[string]*string
			}
		}
		err := json.Unmarshal([]byte(text), &project)
		s := project.Services["s"]
		return strings.ReplaceAll(lastOf(s.Command, s.Environment), "$$", "$"), err // It prints a file that it could read again.
	})(t, printed)
}

// saved writes the texts to files named 0, 1 and so on, and returns their directory.
func saved(t *testing.T, texts []string) string {
	dir := t.TempDir()
	for i, text := range texts {
		if err := os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func installed(t *testing.T, program string) string {
	if program == "sh" || program == "python3" {
		return need.Program(t, program)
	}
	path, err := exec.LookPath(program)
	if err != nil {
		t.Skip(program + " is not installed")
	}
	return path
}

// eachFile runs a program for each text, with its path for FILE. The value is what it prints between prefix and suffix.
func eachFile(program, prefix, suffix string, args ...string) reader {
	return func(t *testing.T, texts []string) (values []string) {
		path, dir := installed(t, program), saved(t, texts)
		for i := range texts {
			file := filepath.Join(dir, strconv.Itoa(i))
			out, _ := exec.Command(path, lists.Map(args, func(a string) string { return strings.ReplaceAll(a, "FILE", file) })...).Output()
			values = append(values, strings.TrimSuffix(strings.TrimPrefix(string(out), prefix), suffix))
		}
		return values
	}
}

// allFiles runs a program once, in the directory of the texts and with their number as its last argument.
// It has to print each value with a NUL behind it.
func allFiles(t *testing.T, texts []string, program string, args ...string) []string {
	var stderr bytes.Buffer
	cmd := exec.Command(installed(t, program), append(args, strconv.Itoa(len(texts)))...)
	cmd.Dir, cmd.Stderr = saved(t, texts), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &stderr)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

func sourcedBy(shell string) reader {
	const script = `i=0; while [ $i -lt $0 ]; do (k=unset; . ./$i; printf %s "$k"); printf '\0'; i=$((i+1)); done`
	return func(t *testing.T, texts []string) []string { return allFiles(t, texts, shell, "-c", script) }
}

func python(module, value string) reader {
	script := "import sys, " + module + `
for i in range(int(sys.argv[1])):
    try:
        with open(str(i), 'rb') as f: v = ` + value + `
    except Exception as e: v = repr(e)
    if isinstance(v, list): v, = v
    sys.stdout.buffer.write((str(v).lower() if isinstance(v, bool) else str(v)).encode() + b'\0')`
	return func(t *testing.T, texts []string) []string { return allFiles(t, texts, "python3", "-c", script) }
}

func php(t *testing.T, texts []string) []string {
	return allFiles(t, texts, "php", "-r", `for ($i = 0; $i < $argv[1]; $i++) {
		$isTrue = @parse_ini_file("$i", false, INI_SCANNER_TYPED)["k"] === true;
		echo $isTrue ? "true" : @parse_ini_file("$i")["k"] ?? "error", "\0";
	}`)
}

func java(t *testing.T, texts []string) []string {
	source := filepath.Join(t.TempDir(), "Read.java")
	err := os.WriteFile(source, []byte(`class Read { public static void main(String[] args) throws Exception {
		for (int i = 0; i < Integer.parseInt(args[0]); i++) try (var in = new java.io.FileInputStream("" + i)) {
			var p = new java.util.Properties();
			p.load(in);
			System.out.write((p.getProperty("k") + "\0").getBytes("UTF-8"));
		}
		System.out.flush();
	}}`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	return allFiles(t, texts, "java", source)
}
