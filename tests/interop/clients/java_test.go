package clients

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
)

// java returns the command line of a class that run.sh has compiled. Its options suit a short run.
func java(folder, class string) []string {
	dir := filepath.Join(tools, folder)
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dfile.encoding=UTF-8", "-cp", dir + ":" + dir + "/*", class}
}

// spring runs the guide's configuration with a right to one key. In the long form, it keeps one token for ten TTLs.
func (l loginSite) spring(t *testing.T) {
	ttl := long.Choose(time.Hour, 20*time.Second)
	reading := long.Choose(0, 10*ttl)
	l.must(t, "PUT", "secret/data/myapp", `{"data":{"password":"hunter2"}}`)
	l.must(t, "PUT", "secret/data/otherapp", `{"data":{"password":"other"}}`)
	l.dsvctl(t, "role", "create", "myapp", "--rule", "secret:myapp=read")
	l.dsvctl(t, "binding", "create", "jwt/spring", "--role", "myapp", "--subject", "spring", "--ttl", ttl.String(), "--max-ttl", "2h")
	login := l.login(t, "PUT", "jwt", "spring", l.issuer.Sign(issuer.Claims{"aud": "dsv", "sub": "spring"}))
	app := l.with(login.text("auth.client_token"))
	app.call(t, "GET", "secret/data/otherapp", "").want(t, "status=403")

	args := java("spring", "Application")
	cmd := app.commandWithin(t, reading+waitTimeout, args[0], args[1:]...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(cmd.Env, fmt.Sprint("READ_SECONDS=", reading.Seconds()))
	writeFile(t, cmd.Dir, "application.yaml", examples(t, "reference/vault-clients.md#Spring", "yaml")[0])
	log := background(t, cmd)
	await(t, func() error { // On a busy machine, the start can take longer than one TTL.
		if printed := awaitText(t, log, ""); !strings.Contains(printed, "password=") {
			app.must(t, "PUT", "auth/token/renew-self", "")
			time.Sleep(time.Second)
			return fmt.Errorf("the application has not started:\n%s", printed)
		}
		return nil
	})
	err := cmd.Wait()
	printed := awaitText(t, log, "")
	if err != nil || !strings.Contains(printed, "password=hunter2") {
		t.Fatalf("%v\n%s", err, printed)
	}
	t.Log(printed[strings.Index(printed, "password="):])
}
