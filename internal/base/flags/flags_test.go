package flags

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

func TestAdopt(t *testing.T) {
	for line, want := range map[string]string{
		"--version 010 --ttl 2w":          "10 336h0m0s []",
		"--versions 08,010 --versions 11": "0 720h0m0s [8 10 11]",
		"--version 1 --version 01":        "1 720h0m0s []",
		"--ttl 1h --ttl 2h":               "0 2h0m0s []",
		"--version -1":                    "must be a whole number of 0 or more",
		"--ttl 30":                        "must be a duration with a unit",
		"--help":                          "lifetime (default 30d)\n      --version uint     one\n      --versions uints   several\n      --wait duration    pause\n",
	} {
		var out strings.Builder
		root := &cobra.Command{Use: "root"}
		cmd := &cobra.Command{Use: "get"}
		root.AddCommand(cmd)
		version := cmd.Flags().Uint64("version", 0, "one")
		versions := cmd.Flags().UintSlice("versions", nil, "several")
		ttl := cmd.Flags().Duration("ttl", 720*time.Hour, "lifetime")
		cmd.Flags().Duration("wait", 0, "pause")
		cmd.Run = func(*cobra.Command, []string) { fmt.Fprintln(&out, *version, *ttl, *versions) }
		Adopt(root)
		root.SetOut(&out)
		root.SetErr(&out)
		root.SetArgs(strings.Fields("get " + line))
		_ = root.Execute() // It prints its error.
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s gives %q, want %q", line, &out, want)
		}
	}
}
