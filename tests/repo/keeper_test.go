package repo

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// A keeper holds shares of root keys, so one must be able to read all that runs in it. Raise these limits only for
// something that a keeper cannot do without.
const maxKeeperLines = 11_000

var (
	keeperPackages = []string{
		".", "cmd/dsvkeeper", "internal/base", "internal/keys/identity", "internal/keys/keeper", "internal/process", "internal/shard",
	}
	keeperModules = slices.Concat(
		[]string{"github.com/google/renameio/v2", "golang.org/x/crypto", "golang.org/x/sync", "golang.org/x/sys"},
		// The flags.
		[]string{"github.com/spf13/cobra", "github.com/spf13/pflag"},
		// Package shard, with which a node's side of package keeper splits keys.
		[]string{
			"github.com/hashicorp/vault", "github.com/klauspost/cpuid/v2", "github.com/klauspost/reedsolomon", "lukechampine.com/blake3",
		},
		// The SPIFFE Workload API.
		[]string{
			"github.com/go-jose/go-jose/v4", "github.com/spiffe/go-spiffe/v2", "golang.org/x/net", "golang.org/x/text",
			"google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc", "google.golang.org/protobuf",
		},
		// The metrics.
		[]string{
			"github.com/beorn7/perks", "github.com/cespare/xxhash/v2", "github.com/munnerz/goautoneg", "github.com/pandatix/go-abnf",
			"github.com/prometheus/client_golang", "github.com/prometheus/client_model", "github.com/prometheus/common",
			"github.com/prometheus/procfs",
		},
	)
)

func TestKeeperStaysSmall(t *testing.T) {
	const format = `{{with .Module}}{{.Path}} {{$.ImportPath}} {{join $.GoFiles " "}}{{end}}`
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", format, "./cmd/dsvkeeper")
	list.Dir = programs.InRoot()
	list.Env = append(os.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	lines := 0
	modules := map[string]bool{}
	for row := range strings.Lines(string(out)) {
		fields := strings.Fields(row)
		pkg, ours := inModule(fields[1])
		if !ours {
			modules[fields[0]] = true
			continue
		}
		if !matches(pkg, keeperPackages...) {
			t.Errorf("dsvkeeper links %s", pkg)
		}
		for _, file := range fields[2:] {
			text, err := os.ReadFile(filepath.Join(list.Dir, pkg, file))
			if err != nil {
				t.Fatal(err)
			}
			lines += bytes.Count(text, []byte("\n"))
		}
	}
	t.Logf("dsvkeeper has %d lines of DSV, and %d modules", lines, len(modules))
	if lines > maxKeeperLines {
		t.Errorf("dsvkeeper has %d lines of DSV, want at most %d", lines, maxKeeperLines)
	}
	got, want := slices.Sorted(maps.Keys(modules)), slices.Sorted(slices.Values(keeperModules))
	if !slices.Equal(got, want) {
		t.Errorf("dsvkeeper links the modules\n%q, want\n%q", got, want)
	}
}
