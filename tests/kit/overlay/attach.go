package overlay

import (
	"context"
	"fmt"
	"os"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// HookTags is the flag of a build in which package hook works. Its first tag is that of tools/goflags.sh.
const HookTags = "-tags=grpcnotrace,hooks"

// BuildAttached builds the programs into bin, with one more package in dsvnode. That package, which is named from the
// root of the module, calls hook.Attach when it is initialized.
func BuildAttached(ctx context.Context, bin, pkg string) error {
	root, err := programs.Root()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "attach-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	source := fmt.Sprintf("package main\n\nimport _ %q\n", "github.com/dsvault/dsv/"+pkg)
	flag, err := Write(root, dir, []Edit{{File: "cmd/dsvnode/attached.go", New: source}})
	if err != nil {
		return err
	}
	return programs.Build(ctx, bin, flag, HookTags)
}
