package valuepart

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

func TestWhatIsNoSecret(t *testing.T) {
	for want, variables := range map[string][]string{
		"setting": {
			"DB_HOST=localhost", "ANYTHING=127.0.0.1", "DB_TYPE=postgres", "MODE=development",
			"QUEUE_DRIVER=beanstalkd", "AWS_REGION=us-east-1", "appName=My Shop", "POSTGRES_DB=shop_dev",
			"BASE_URL=http://localhost:3000", "CACHE=redis://redis:6379/1", "API=https://api.vendor.com/v1",
			"ADMIN=admin@example.com", "CACHE=memory", "Mail%20Server.username=postmaster",
			"STACK_NAME=full-stack-fastapi-project", "TZ=America/New_York",
		},
		"sample": {
			"DB_PASSWORD=postgres", "SECRET_KEY=changethis", "JWT_SECRET=secret", "SALT=generateme",
			"GIPHY_API_KEY=your-giphy-api-key", "KEY=sk-xxxxxxxxxxxx", "KEY=sk_test_***", "TOKEN=<your token>",
			"TOKEN=${CI_TOKEN}", "URL=postgresql://postgres:postgres@localhost:5432/postgres",
		},
		"secret": {
			"PASSWORD=hunter2", "PASSWORD=sunshine", "PASSWORD=password1", "PASSWORD=Password!", "PIN=123456",
			"PASSWORD=localhost", "PASSWORD=master", "APP_NAME=my-secret",
			"PASSWORD=correct-horse-battery-staple", "SECRET=my-secret", "WIFI=sunshine",
			"DB=sunshine", "PROD_DB=hunter2", "PW_DATABASE=sunshine", "DB_USER=Zq81xWv4", "DB_USER=alice:sunshine",
			"DB_CONNECTION=scott/tiger@orcl", "URL=postgres://app:hunter2@localhost/shop",
			"URL=http://localhost/?password=sunshine", "URL=https://Zq81xWv4@example.com",
			"HOOK=https://ntfy.sh/quiet-topic", "HOOK=http://localhost/hook/Zq81xWv4",
			"URL=postgres://app:password@localhost/shop?sslpassword=hunter2",
			"Windows%20Domain=sunshine", "Prod%20DB=postgres-rules", "DOMAIN=Winter-2024", "PROD_DB=Blue-Horse",
			"MAIL_SERVER=abcd efgh ijkl mnop", "LICENSE_FILE=ABCDE-FGHIJ-KLMNO",
			"HOOK=http://relay/hook/quiet-amber-falcon", "HOOK=https://quiet-amber-falcon.m.vendor.net",
		},
	} {
		for _, variable := range variables {
			key, value, _ := strings.Cut(variable, "=")
			part := Part{Text: dsv.SecretOf([]byte(value))}
			got := "secret"
			if part.IsSetting(key) {
				got = "setting"
			} else if part.IsSample(key) {
				got = "sample"
			}
			if got != want {
				t.Errorf("%s is a %s, want a %s", variable, got, want)
			}
		}
	}
}

func TestOwnLines(t *testing.T) {
	body := strings.Repeat("Zq81", 16)
	block := func(kind string, lines ...string) string {
		return "-----BEGIN " + kind + "-----\r\n" + strings.Join(lines, "\r\n") + "\r\n-----END " + kind + "-----\r\n"
	}
	sshKey := block("OPENSSH PRIVATE KEY", "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU", body, "AQIDBAU=")
	for value, want := range map[string]string{
		sshKey + block("CERTIFICATE", body):                   "line 3",
		"[default]\nregion = eu-west-1\n\npassword = hunter2": "line 4",
		"kind: Config\nusers:\n- name: admin\n  pin: 1234":    "line 4",
		"alice:sunshine\n--------\nuser:moonlight\n4711":      "line 1, line 3, line 4",
		"\xff\xfe binary\nkeystore":                           "",
	} {
		lines := Part{Text: dsv.SecretOf([]byte(value))}.OwnLines()
		if got := strings.Join(lists.Map(lines, func(p Part) string { return p.Piece }), ", "); got != want {
			t.Errorf("%q: %s, want %s", value, got, want)
		}
	}
}
