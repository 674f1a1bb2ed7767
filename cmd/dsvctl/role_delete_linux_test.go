package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDeletingARoleInUseAsks(t *testing.T) {
	c, _ := scriptCluster(t)
	dir := t.TempDir()
	cluster := c.Context()
	env := []string{
		"HOME=" + dir, "DSV_ADDR=" + strings.Join(cluster.Addr, ","), "DSV_CA=" + cluster.CA,
		"DSV_TOKEN_FILE=" + cluster.TokenFile, "DSV_ADMIN_TOKEN_FILE=" + cluster.AdminTokenFile,
	}
	stale := filepath.Join(dir, "stale.yaml")
	if err := os.WriteFile(stale, []byte("roles: {}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ command, answer, says string }{
		{"role create a --rule a=read", "", "created role a"},
		{"role create b --rule b=read", "", "created role b"},
		{"token create --name app --role a --role b", "", "(app)"},
		{"access apply " + stale, "no\n", "not confirmed"},
		{"role delete a", "no\n", "not confirmed"},
		{"role delete a", "a\n", "deleted role a"},
		{"access apply --yes " + stale, "", "deleted role b"},
	} {
		control, _, cmd := onTerminal(t, env, step.command)
		if step.answer != "" {
			readUntil(t, control, "to go on: ")
			if _, err := control.WriteString(step.answer); err != nil {
				t.Fatal(err)
			}
		}
		readUntil(t, control, step.says)
		if err := cmd.Wait(); (err != nil) != (step.answer == "no\n") {
			t.Fatalf("%s: %v", step.command, err)
		}
	}
}
