package install

import (
	"flag"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
)

var install = flag.Bool("install", false, "run the tests that compile and install DSV, which can take minutes")

func requireInstall(t *testing.T) {
	t.Helper()
	if !*install {
		t.Skip("make test-install runs this test")
	}
}

// publish puts HEAD into a repository without tags. It returns an environment in which the go command fetches DSV from there.
//
// That environment cannot reach the network: git may use only files, and all other modules come from the user's
// module cache, which serves as a proxy. It has a module cache of its own, so DSV is gone from it after the test.
func publish(t *testing.T) (env []string) {
	t.Helper()
	root := checkout(t)
	plain := shell{t: t, dir: root}.run("third_party/badger.sh", "plain")
	sh := shell{t, root, []string{"GOFLAGS=" + plain}}
	sh.run("go", "mod", "download")
	sh.run("go", "mod", "graph") // This fetches the go.mod files of modules that are required but not built.
	downloads := filepath.Join(sh.run("go", "env", "GOMODCACHE"), "cache", "download")

	repository := filepath.Join(t.TempDir(), "dsv.git")
	sh.run("git", "clone", "-q", "--bare", "--no-tags", root, repository)
	sh.run("git", "--git-dir", repository, "update-ref", "refs/heads/published", headCommit(t))

	return []string{
		"GIT_ALLOW_PROTOCOL=file",
		"GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url." + fileURL(repository) + ".insteadOf",
		"GIT_CONFIG_VALUE_0=https://" + module,
		"GOPRIVATE=" + module,
		"GONOPROXY=" + module,
		"GOPROXY=" + fileURL(downloads),
		"GOSUMDB=off", // The modules were verified when they entered the user's cache.
		"GOMODCACHE=" + t.TempDir(),
		"GOWORK=off",
		"CGO_ENABLED=0",
		// With -trimpath the build cache does not depend on where the modules lie, so a second run compiles little.
		"GOFLAGS=-modcacherw -trimpath " + plain,
	}
}

func fileURL(path string) string {
	return (&url.URL{Scheme: "file", Path: path}).String()
}

// TestGoInstall installs the last commit. Changes that are not committed play no part.
func TestGoInstall(t *testing.T) {
	requireInstall(t)
	bin := t.TempDir()
	sh := shell{t, t.TempDir(), append(publish(t), "GOBIN="+bin)}
	sh.run("go", "install", module+"/cmd/...@"+headCommit(t))

	checkBadger(t, bin, "unpatched")
	checkVersion(t, bin)
	typeReadme(t, bin)
}

const clientProgram = `package main

import "` + module + `/client"

func main() {
	_, _ = client.FromEnv()
}
`

func TestClientBringsNoServerLibrary(t *testing.T) {
	requireInstall(t)
	sh := shell{t, t.TempDir(), publish(t)}
	write(t, filepath.Join(sh.dir, "main.go"), clientProgram)
	sh.run("go", "mod", "init", "example.com/app")
	sh.run("go", "mod", "edit", "-require", module+"@"+headCommit(t))
	sh.run("go", "mod", "tidy")
	sh.run("go", "build", ".")

	sums := read(t, filepath.Join(sh.dir, "go.sum"))
	t.Logf("go.sum:\n%s", sums)
	cache := sh.run("go", "env", "GOMODCACHE")
	for _, library := range []string{"google.golang.org/grpc", "github.com/spiffe/go-spiffe/v2", badgerModule} {
		downloaded, err := filepath.Glob(filepath.Join(cache, library+"@*"))
		must(t, err)
		if len(downloaded) > 0 || strings.Contains(sums, library) {
			t.Errorf("go mod tidy brought %s into a program that imports only the client", library)
		}
	}
}
