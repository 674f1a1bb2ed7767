package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

// backupJob returns the command of the systemd unit for a node. It has only a token with the verb backup.
func (w *watched) backupJob(node, out string) *exec.Cmd {
	if w.backupToken == "" {
		w.backupToken = filepath.Join(w.t.TempDir(), "token")
		w.ctl("token", "create", "--name", "backup", "--verb", "backup", "--out", w.backupToken)
	}
	line := regexp.MustCompile(`ExecStart=\S+ (.*)`).FindSubmatch(read(w.t, "deploy/systemd/dsv-backup@.service"))[1]
	places := strings.NewReplacer("%i", node, "${OUT}", out,
		"/etc/dsv-backup/cluster.yaml", w.Layout().CustodianCluster(), "/etc/dsv-backup/token", w.backupToken)
	cmd := w.Ctl(w.t.Context(), strings.Fields(places.Replace(string(line)))...)
	cmd.Env = []string{"AWS_EC2_METADATA_DISABLED=true"}
	return cmd
}

func (w *watched) backUp(nodes ...string) {
	for _, node := range nodes {
		run(w.t, w.backupJob(node, w.t.TempDir()))
	}
}

// says waits until the output of a command matches.
func (w *watched) says(pattern string, args ...string) {
	w.t.Helper()
	must(w.t, cluster.Retry(w.t.Context(), time.Minute, func() error {
		out, _ := w.Ctl(w.t.Context(), args...).CombinedOutput()
		if !regexp.MustCompile(pattern).Match(out) {
			return fmt.Errorf("dsvctl %q does not say %s:\n%s", args, pattern, out)
		}
		return nil
	}))
}

func (w *watched) refuses(cmd *exec.Cmd, words string) {
	w.t.Helper()
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), words) {
		w.t.Errorf("%s: %v, and no word of %q:\n%s", cmd, err, words, out)
	}
}

// This needs no tools: backups show in status, and a node finds a fault while nobody asks or scrapes it.
func TestBackupsAndUnaskedFindings(t *testing.T) {
	w, ctx := startCluster(t, t.TempDir()), t.Context()
	w.says("^HEALTHY", "status")
	w.backUp("n1", "n2")
	notStored := filepath.Join(t.TempDir(), "dangling")
	must(t, os.Symlink("missing/directory", notStored))
	w.refuses(w.backupJob("n4", notStored), "does not exist")
	w.says(`too few are known to restore the cluster \(n1 \w+, n2 \w+\)`, "status")
	w.backUp("n3")
	w.says(`newest complete set is \w+ old \(n1 \w+, n2 \w+, n3 \w+\)`, "status", "--addr", w.Endpoint(4))
	w.says("dsvctl install --dir DIR --backups n4=PLACE,n5=PLACE", "status")
	w.backUp("n4")

	w.refuses(w.Ctl(ctx, "status", "--token-file", w.backupToken), "never sent")
	w.refuses(w.Ctl(ctx, "token", "create", "--name", "x", "--verb", "backup", "--admin-token-file", w.backupToken), "lacks the right admin")
	w.refuses(w.Ctl(ctx, "token", "create", "--name", "x", "--verb", "backup,read"), "can have no others")
	w.ctl("token", "revoke", "backup")
	w.refuses(w.backupJob("n1", t.TempDir()), "unknown, wrong or expired")
	w.backupToken = w.Layout().Token()
	w.refuses(w.backupJob("n1", t.TempDir()), "--verb backup")

	must(t, w.Keeper(2).Kill())
	w.finds("a keeper is down", "keeper-down:key-at-risk", w.quietSurfaces())
	w.says(`^KEY-AT-RISK.*\n  keeper k3.*\n +so: .*n1, n2, n3, n4, n5\n +next: .*do not restart another keeper.*\n +see: .*\nlog `, "status")
}
