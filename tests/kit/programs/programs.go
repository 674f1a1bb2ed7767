// Package programs builds the programs of the working tree for tests.
//
// All test processes share one build in the ignored folder .build/programs, so the programs are linked only when
// their sources have changed.
package programs

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// Dir returns a folder with up-to-date builds of the programs. The caller must not write into it.
var Dir = sync.OnceValues(func() (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	// A plain go test and make test build different programs, and may run at the same time.
	settings := sha256.Sum256([]byte(os.Getenv("GOFLAGS") + "\n" + os.Getenv("CGO_ENABLED")))
	dir := filepath.Join(root, ".build", "programs", fmt.Sprintf("%x", settings[:4]))
	return dir, Locked(dir, func() error { return buildOncePerRun(dir) })
})

// inWorkDir matches the path of a program that go test has linked. Its group is the temporary folder of that command.
var inWorkDir = regexp.MustCompile(`^(.*/go-build\d+)/b\d+/[^/]+\.test$`)

// buildOncePerRun builds the programs, unless another package of the same go test has done so. Even a build that
// finds nothing to do takes a second.
func buildOncePerRun(dir string) error {
	match := inWorkDir.FindStringSubmatch(os.Args[0])
	if match == nil {
		return Build(context.Background(), dir)
	}
	built := filepath.Join(match[1], "dsv-programs-"+filepath.Base(dir))
	if _, err := os.Stat(built); err == nil {
		return nil
	}
	if err := Build(context.Background(), dir); err != nil {
		return err
	}
	return os.WriteFile(built, nil, 0o600)
}

// Root returns the root folder of the working tree.
var Root = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOMOD: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(out))), nil
})

// InRoot returns the absolute path of a file of the working tree, such as "docs/README.md", so that a test need not know
// where its own package lies. It panics if the go command does not work.
func InRoot(elem ...string) string {
	root, err := Root()
	if err != nil {
		panic(err)
	}
	return filepath.Join(root, filepath.Join(elem...))
}

// Build compiles the programs into a folder of the caller's, with further flags for go build.
func Build(ctx context.Context, dir string, flags ...string) error {
	root, err := Root()
	if err != nil {
		return err
	}
	args := slices.Concat([]string{"build"}, flags, []string{"-o", dir + string(filepath.Separator), "./cmd/..."})
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = root
	if !strings.Contains(os.Getenv("GOFLAGS"), "-modfile=") {
		patched, err := patchedFlags(ctx, root)
		if err != nil {
			return err
		}
		cmd.Env = append(os.Environ(), "GOFLAGS="+patched)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

// patchedFlags returns the GOFLAGS with which a plain go test builds the patched Badger. No node serves without that.
func patchedFlags(ctx context.Context, root string) (flags string, _ error) {
	err := Locked(filepath.Join(root, ".build"), func() error {
		script := exec.CommandContext(ctx, filepath.Join(root, "third_party", "badger.sh"))
		script.Stderr = os.Stderr
		out, err := script.Output()
		flags = strings.TrimSpace(string(out))
		return err
	})
	if err != nil {
		return "", fmt.Errorf("third_party/badger.sh: %w", err)
	}
	return flags, nil
}

// Locked creates the folder dir if it is missing, and calls use while no other caller in any process has that folder.
func Locked(dir string, use func() error) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	return use()
}
