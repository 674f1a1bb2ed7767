// Package release gives tests the sources and programs of earlier releases of DSV, and those of the working tree.
//
// A release is unpacked from the git history and built once, in the ignored folder .build/releases/NAME. Several
// test processes may ask for it at the same time. It is built with the caller's flags, so that the packages that it has
// in common with the tree come from the build cache.
package release

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// Supported lists the releases whose data must keep opening, oldest first. Programs for the last must keep working.
// Add an entry for each new release. Never change or remove one.
var Supported = []*Release{
	{Name: "0.2", Level: 3, commit: "a7c61bb1f844eed1b40f274e51517f20e98cfbb4"},
	{Name: "0.3", Level: 5, commit: "cf7dd172fc44541d3895dddd7284924bdaea3ef1"},
	{Name: "0.4", Level: 6, commit: "6847f10da3874c888cc5be8174147b1e99960cec"},
	{Name: "0.5", Level: 7, commit: "1eb7fce61712d0cb266c20d7e81192370c008136"},
	{Name: "0.6", Level: 8, commit: "97525e4113a1323d4c8242cdbf09bc94e106e324"},
}

// Tested returns the supported releases that a test is to build. Each build takes minutes, so the short forms have only
// the oldest release, whose data passes every migration, and the latest, which has every kind of state.
func Tested() []*Release {
	return long.Choose([]*Release{Supported[0], Latest()}, slices.Clone(Supported))
}

// Latest returns the newest of the supported releases.
func Latest() *Release {
	return Supported[len(Supported)-1]
}

// Named returns the supported release with a number, for a test of something that later ones do differently.
func Named(name string) *Release {
	return Supported[slices.IndexFunc(Supported, func(r *Release) bool { return r.Name == name })]
}

// Legacy is the release before the supported ones. Its data does not open, and is imported instead.
var Legacy = &Release{Name: "0.1", commit: "4b0478bd6ea563a26e9bf3716a0fbd3771f42a9a"}

// Tree is the working tree.
var Tree = &Release{Name: "tree"}

// Release is one version of DSV.
type Release struct {
	// Name is the release's number, and the name of the release's folder.
	Name string
	// Level is the level of records that a supported release understands, and gives to a new cluster.
	Level int

	commit string // empty for Tree
	built  sync.Once
	err    error // of the build
}

// Extended reports whether a supported release has what came with level 4: labels, limits, roles and logins, and also
// Vault's routes, audit logs and store drivers.
func (r *Release) Extended() bool {
	return r.Level >= 4
}

// HasLevel6 reports whether a supported release has mounts, protected prefixes and due dates, and what came with them:
// rotations, zones, and copies of audit records.
func (r *Release) HasLevel6() bool {
	return r.Level >= 6
}

// HasLevel7 reports whether a supported release has locks, end-to-end issuers and attached rotation records, and what
// came with them: trails of moves, imported marks of a compromise, check digits in accessors, and practice restores.
func (r *Release) HasLevel7() bool {
	return r.Level >= 7
}

// HasLevel8 reports whether a supported release has mounts with plain values.
func (r *Release) HasLevel8() bool {
	return r.Level >= 8
}

// Require skips the test unless DSV_TEST_COMPAT is 1. With that setting, a missing history fails the test.
func Require(t *testing.T) {
	t.Helper()
	if os.Getenv("DSV_TEST_COMPAT") != "1" {
		t.Skip("this test builds earlier releases from the git history: run make test-compat")
	}
}

// Root returns the root folder of the working tree.
func Root(t *testing.T) string {
	t.Helper()
	dir, err := programs.Root()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// Locked calls use with the folder .build/releases/NAME, while no other test or process has that folder.
func Locked(t *testing.T, name string, use func(dir string) error) error {
	t.Helper()
	dir := folder(t, name)
	return programs.Locked(dir, func() error { return use(dir) })
}

func folder(t *testing.T, name string) string {
	t.Helper()
	return filepath.Join(Root(t), ".build", "releases", name)
}

// Source returns the root folder of the release's sources.
func (r *Release) Source(t *testing.T) string {
	t.Helper()
	if r == Tree {
		return Root(t)
	}
	source := filepath.Join(folder(t, r.Name), "src")
	err := r.createOnce(t, source, func(partial string) error {
		archive := filepath.Join(partial, "release.tar")
		if _, err := output(exec.Command("git", "-C", Root(t), "archive", "-o", archive, r.commit)); err != nil {
			return fmt.Errorf("this test needs the git history; in a shallow clone, run git fetch --unshallow: %w", err)
		}
		if _, err := output(exec.Command("tar", "-xf", archive, "-C", partial)); err != nil {
			return err
		}
		return os.Remove(archive)
	})
	if err != nil {
		t.Fatalf("the sources of %s: %v", r.Name, err)
	}
	return source
}

// Bin returns the folder of the release's dsvnode and dsvctl.
func (r *Release) Bin(t *testing.T) string {
	t.Helper()
	if r == Tree {
		bin, err := programs.Dir()
		if err != nil {
			t.Fatal(err)
		}
		return bin
	}
	source := r.Source(t)
	bin := filepath.Join(folder(t, r.Name), "bin")
	r.built.Do(func() {
		r.err = r.createOnce(t, bin, func(into string) error {
			cmd := exec.Command("go", "build", "-o", into+"/", "./cmd/...")
			cmd.Dir = source
			UseOwnModule(cmd)
			if err := usePatchedBadger(cmd); err != nil {
				return err
			}
			_, err := output(cmd)
			return err
		})
	})
	if r.err != nil {
		t.Fatalf("the programs of %s: %v", r.Name, r.err)
	}
	return bin
}

// createOnce makes sure that the folder dir exists. If it does not, fill writes its content under another name, so
// that an interrupted run leaves nothing that looks complete.
func (r *Release) createOnce(t *testing.T, dir string, fill func(partial string) error) error {
	t.Helper()
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	return Locked(t, r.Name, func(string) error {
		if _, err := os.Stat(dir); err == nil {
			return nil // Another process was faster.
		}
		partial := dir + ".partial"
		if err := os.RemoveAll(partial); err != nil {
			return err
		}
		if err := os.Mkdir(partial, 0o755); err != nil {
			return err
		}
		if err := fill(partial); err != nil {
			return err
		}
		return os.Rename(partial, dir)
	})
}

// Run runs a tool in the root folder of the release's sources, and returns its standard output. The tool sees the
// release's own go.mod.
func (r *Release) Run(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = r.Source(t)
	UseOwnModule(cmd)
	out, err := output(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// UseOwnModule makes a go command read the go.mod of its folder. The GOFLAGS of make name another one, which has
// the tree's patched Badger.
func UseOwnModule(cmd *exec.Cmd) {
	cmd.Env = append(cmd.Environ(), "GOFLAGS="+strings.TrimSpace(ownFlags()+" -buildvcs=false"), "GOWORK=off")
}

// ownFlags returns the caller's GOFLAGS without the tree's go.mod.
func ownFlags() string {
	return strings.TrimSpace(modfileFlag.ReplaceAllString(os.Getenv("GOFLAGS"), ""))
}

// modfileFlag matches the flag that third_party/badger.sh adds to GOFLAGS, in quotes if the path has a blank.
var modfileFlag = regexp.MustCompile(`'-modfile=[^']*'|"-modfile=[^"]*"|-modfile=\S*`)

// usePatchedBadger gives a go command in a release's folder the flags that the release's own Makefile would. A release
// that has no patch, or has the patched sources in its tree, needs none.
func usePatchedBadger(cmd *exec.Cmd) error {
	thirdParty := filepath.Join(cmd.Dir, "third_party")
	_, patchErr := os.Stat(filepath.Join(thirdParty, "badger.patch"))
	_, sourcesErr := os.Stat(filepath.Join(thirdParty, "badger"))
	if patchErr != nil || sourcesErr == nil {
		return nil
	}
	script := exec.Command(filepath.Join(thirdParty, "badger.sh"))
	script.Env = cmd.Env
	flags, err := output(script)
	if err != nil {
		return err
	}
	cmd.Env = append(cmd.Env, "GOFLAGS="+strings.TrimSpace(flags))
	return nil
}

// output returns the standard output of cmd. An error includes the standard error.
func output(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return string(out), nil
}
