package clients

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/issuer"
)

var generatorWarning = regexp.MustCompile(`(?i)warn|error|skipping|⚠|✘`)

// TestGeneratedClients generates both clients as the guide says. It runs the guide's programs, and then those in
// testdata/generated.
func TestGeneratedClients(t *testing.T) {
	if tools == "" {
		t.Skip("make test-clients runs this")
	}
	const page = "reference/api-clients.md"
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS("testdata/generated")))
	check(t, os.Symlink(filepath.Join(tools, "openapi-node", "node_modules"), filepath.Join(dir, "node_modules")))
	writeFile(t, dir, "example.py", examples(t, page, "python")[0])
	writeFile(t, dir, "example.mts", examples(t, page, "ts")[0])

	s := startDSV(t)
	jobs := issuer.Start(t)
	s.dsvctl(t, "issuer", "create", "jobs", "--url", jobs.URL, "--ca-file", writeFile(t, dir, "issuer.pem", jobs.CA))
	s.dsvctl(t, "role", "create", "job", "--rule", "generated=create,update,read,list,delete,destroy,watch")
	s.dsvctl(t, "binding", "create", "jobs/job", "--role", "job", "--audience", "dsv", "--subject", "job")

	run := func(t *testing.T, script string) string {
		python := filepath.Join(tools, "openapi-python")
		cmd := s.command(t, "sh", "-ec", "exec 2>&1\n"+script)
		cmd.Dir = dir
		cmd.Env = append(cmd.Env,
			"PATH="+filepath.Join(python, "bin")+":"+os.Getenv("PATH"), "PYTHONPATH="+python,
			"npm_config_offline=true", "npm_config_update_notifier=false", "npm_config_loglevel=error",
			"DSV_ADDR="+s.addr, "DSV_CA="+s.caFile, "NODE_EXTRA_CA_CERTS="+s.caFile,
			"DSV_TOKEN_FILE="+s.cluster.Layout().Token(), "JWT="+jobs.Sign(issuer.Claims{"aud": "dsv", "sub": "job"}))
		return output(t, cmd)
	}
	for _, script := range examples(t, page, "sh") {
		if printed := run(t, script); generatorWarning.MatchString(printed) {
			t.Errorf("%s printed:\n%s", script, printed)
		}
	}
	for name, script := range map[string]string{
		"Python":     "python3 check.py",
		"TypeScript": "node_modules/.bin/tsc --strict --skipLibCheck --module nodenext check.mts\nnode check.mjs",
	} {
		t.Run(name, func(t *testing.T) {
			if printed := run(t, script); !strings.Contains(printed, "hunter2") {
				t.Errorf("the guide's program printed:\n%s", printed)
			}
		})
	}
}
