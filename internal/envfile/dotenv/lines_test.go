package dotenv

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3" // It stands for the parsers of other programs.

	"github.com/dsvault/dsv"
)

// A program takes a composed value apart, into what a program sees of it.
type program func(t *testing.T, value string) []string

func asURL(_ *testing.T, value string) []string {
	u, err := url.Parse(value)
	if err != nil {
		return []string{"error"}
	}
	password, _ := u.User.Password()
	out := append([]string{u.Scheme, u.User.Username(), password, u.Host, u.Fragment}, strings.Split(u.EscapedPath(), "/")...)
	for i := range out[5:] {
		out[5+i], _ = url.PathUnescape(out[5+i])
	}
	query, err := url.ParseQuery(u.RawQuery)
	return append(out, fmt.Sprint(err), fmt.Sprintf("%q", query))
}

// pairs are lists of key=value, with or without quotes around a value.
func pairs(between string) program {
	return func(_ *testing.T, value string) []string {
		var out []string
		for p := range strings.SplitSeq(value, between) {
			key, value, _ := strings.Cut(p, "=")
			out = append(out, strings.TrimSpace(key), strings.Trim(strings.TrimSpace(value), `"'{}`))
		}
		return out
	}
}

// driver is the address of Go's driver for MySQL.
func driver(_ *testing.T, value string) []string {
	slash := strings.LastIndexByte(value, '/')
	at := strings.LastIndexByte(value[:max(slash, 0)], '@')
	if at < 0 {
		return []string{"error"}
	}
	user, password, _ := strings.Cut(value[:at], ":")
	return []string{user, password, value[at:slash], value[slash:]}
}

func asJSON(_ *testing.T, value string) []string {
	var v any
	err := json.Unmarshal([]byte(value), &v)
	return []string{fmt.Sprint(err), fmt.Sprintf("%q", v)}
}

func asYAML(_ *testing.T, value string) []string {
	var v map[string]string
	err := yaml.Unmarshal([]byte(value), &v)
	return []string{fmt.Sprint(err), fmt.Sprintf("%q", v)}
}

// command has the words of a shell, which runs none of them.
func command(t *testing.T, value string) []string {
	cmd := exec.Command("sh", "-c", "curl() { printf '%s\\n' \"$@\"; }; set -f\n"+value)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Logf("%s: %v", value, err)
	}
	return strings.Split(string(out), "\n")
}

func words(_ *testing.T, value string) []string { return strings.Fields(value) }

var lines = []struct {
	read   program
	values []string
}{
	{asURL, []string{
		"postgres://app:secret(S)@db:5432/app", "postgres://app:urlencode(S)@db:5432/app?sslmode=require", "postgresql+psycopg2://secret(S):x@db/app", "mysql://root:urlencode(S)@localhost/app",
		"mongodb+srv://u:urlencode(S)@c.mongodb.net/x?retryWrites=true", "redis://:urlencode(S)@cache:6379/0", "rediss://default:secret(S)@cache:6380", "amqp://guest:urlencode(S)@mq:5672/%2F",
		"amqps://u:p@mq/secret(S)", "amqp://u:p@mq/urlencode(S)", "smtp://me@shop.example:urlencode(S)@mail.example:587", "smtps://u:secret(S)@mail.example:465/?pool=true", "https://urlencode(S)@o1.sentry.example/2",
		"https://hooks.example/services/T0/urlencode(S)", "https://hooks.example/services/secret(S)/x", "https://api.example/v1?key=urlencode(S)&units=metric", "https://api.example/v1?key=secret(S)#top",
		"https://secret(S).example.com/", "https://urlencode(S).example.com/", "sqlserver://sa:urlencode(S)@db:1433?database=x", "https://oauth2:urlencode(S)@git.example/a/b.git",
		"nats://u:urlencode(S)@n1:4222", "clickhouse://u:urlencode(S)@ch:9000/x", "postgres://db/x?user=app&password=urlencode(S)", "ldap://cn=a:urlencode(S)@ldap:389/dc=x", "https://h/x?next=http://urlencode(S)/y", "s3://urlencode(S):x@bucket/y",
	}},
	{driver, []string{"app:secret(S)@tcp(db:3306)/app?parseTime=true", "app:urlencode(S)@tcp(db:3306)/app", "secret(S):pw@unix(/run/mysqld.sock)/app"}},
	{pairs(" "), []string{"host=db user=app password=secret(S) dbname=x", "host=db password='secret(S)' port=5432", "host=db password=urlencode(S) user=u"}},
	{pairs(";"), []string{"Server=db;Database=x;User Id=sa;Password=secret(S);Encrypt=true", "Driver={ODBC 18};Server=db;Uid=sa;Pwd={secret(S)};", "DefaultEndpointsProtocol=https;AccountName=a;AccountKey=secret(S);EndpointSuffix=core.windows.net",
		"Endpoint=sb://h.example/;SharedAccessKeyName=root;SharedAccessKey=secret(S)", "AccountEndpoint=https://h.example/;AccountKey=urlencode(S);", "jdbc:sqlserver://db:1433;user=sa;password=secret(S);databaseName=x", "InstrumentationKey=secret(S);IngestionEndpoint=https://h/"}},
	{pairs(","), []string{"cache:6380,password=secret(S),ssl=True", "key=secret(S),host=h", "a=1,authorization=secret(S)"}},
	{pairs("&"), []string{"grant_type=password&username=a&password=secret(S)", "jdbc:mysql://db/x?user=a&password=secret(S)&useSSL=true", "jdbc:postgresql://db/x?user=a&password=urlencode(S)&ssl=true"}},
	{asJSON, []string{`{"user":"a","password":"secret(S)","host":"db"}`, `{"url":"https://u:secret(S)@h/","n":1}`, `{"url":"https://u:urlencode(S)@h/","n":1}`, `["secret(S)","b"]`}},
	{asYAML, []string{"user: a\npassword: x-secret(S)\nhost: db", "password: 'secret(S)'\nhost: db", "password: \"secret(S)\"\nhost: db"}},
	{command, []string{"curl -u app:secret(S) https://h/", "curl -H 'X-Key: secret(S)' https://h/", "curl secret(S) https://h/", "curl --data=secret(S) https://h/ | cat", "curl /data/secret(S)/x; curl b", "curl \"https://u:urlencode(S)@h/\""}},
	{words, []string{"0 3 * * * backup --key secret(S) --all", "--requirepass secret(S) --port 6379", "requirepass secret(S)", "Bearer secret(S)", "-Dpassword=secret(S) -Xmx1g"}},
}

// TestComposedLines: a program finds exactly the secret in its place, and all else unchanged,
// or the line is refused.
func TestComposedLines(t *testing.T) {
	pieces := []string{"a", "Zq", "7", "evil.example", "_", "-", ".", "..", "--x", "@", ":", "/", "?", "#", "&", "=", ";", ",", "%40", "%", "+", " ", "'", `"`, "\\", "$HOME", "`id`", "$(id)", "|", ">f", "{", "}", "[", "(", ")", "!", "*", "~", "\n", "\t", "é", "\x01", "null", "://"}
	r := rand.New(rand.NewPCG(1, 2))
	secrets := slices.Clone(pieces)
	for range 300 {
		var s strings.Builder
		for range 1 + r.IntN(4) {
			s.WriteString(pieces[r.IntN(len(pieces))])
		}
		secrets = append(secrets, s.String())
	}
	const marker = "zzmarkerzz"
	reference := regexp.MustCompile(`(secret|urlencode)\(S\)`)
	for _, l := range lines {
		for _, line := range l.values {
			text := []byte(`U="` + strings.ReplaceAll(line, `"`, `\"`) + `"`)
			meant := l.read(t, reference.ReplaceAllString(line, marker))
			for _, s := range secrets {
				f, given := parse(t, text), lookup(map[string]dsv.Secret{"S": dsv.SecretOf([]byte(s))})
				full := f.WithVariables(given, func(string) (string, bool) { return "", false })
				got, faults := full.Variables()
				if len(faults) > 0 {
					continue
				}
				value := string(got[0].Value.Reveal())
				want := make([]string, len(meant))
				for i, part := range meant {
					is := s
					if strings.HasPrefix(part, "map[") || strings.HasPrefix(part, "[") || strings.HasPrefix(part, `"`) {
						is = fmt.Sprintf("%q", s)
						is = is[1 : len(is)-1]
					}
					want[i] = strings.ReplaceAll(part, marker, is)
				}
				if read := l.read(t, value); !slices.Equal(read, want) {
					t.Errorf("%s with %q: %q is read as %q, not %q", line, s, value, read, want)
				}
			}
		}
	}
}
