package secrecy

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/inspect"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
	"github.com/dsvault/dsv/tests/security/secrecy/keylog"
)

// watched is k-1. The test looks into so many nodes, from the first one on.
const watched = 2

// After a day's commands in the end-to-end mode, k-1 nodes have seen no value, no token, and fewer than k shards of
// each version. The same search finds all three after the same commands through a gateway.
func TestNodesSeeNothingEndToEnd(t *testing.T) {
	long.Only(t)
	need.Root(t) // Nobody else may read a node's memory.
	h := startWatched(t)
	must[string](t)(h.Protect(t.Context(), "vault", "rotation/vault"))
	pinned := must[client.Config](t)(h.EndToEnd(t.Context()))

	ns := "vault/" + h.name.text
	marks := h.day(t, ns, pinned.Token, "DSV_FINGERPRINT="+pinned.Fingerprint)
	var together []byte
	for i := range watched {
		for what, seen := range h.seenBy(t, i) {
			t.Logf("the %s of %s: %d bytes", what, h.NodeID(i), len(seen))
			if found := find(seen, marks); found != "" {
				t.Errorf("the %s of %s has the %s", what, h.NodeID(i), found)
			}
			if !bytes.Contains(seen, []byte(ns)) {
				t.Errorf("the %s of %s lacks even the namespace, so the search shows nothing", what, h.NodeID(i))
			}
			together = append(together, seen...)
		}
	}
	for _, record := range h.readLog(t) {
		if found := find(record.body, marks); found != "" {
			t.Errorf("the log has the %s", found)
		}
	}
	if most := h.mostShards(t, ns, together); most != watched {
		t.Errorf("%d nodes have seen %d shards of a version", watched, most)
	}

	marks = h.day(t, "ordinary", must[dsv.Secret](t)(h.Token()))
	for what, seen := range h.seenBy(t, 0) {
		found := find(seen, marks)
		if !strings.Contains(found, "value as") || !strings.Contains(found, "token as") {
			t.Errorf("the %s of a gateway must have a value and the token; found: %s", what, found)
		}
		if what == "traffic" && h.mostShards(t, "ordinary", seen) <= watched {
			t.Error("the traffic of a gateway must have k shards of a version")
		}
	}
}

// startWatched starts a cluster whose taps record. Its watched nodes log their TLS keys, and collect no garbage, so
// that their memory keeps all that they do not overwrite.
func startWatched(t *testing.T) *house {
	h := &house{dir: t.TempDir(), value: newMark("value"), name: newMark("name")}
	h.taps = newTaps([]mark{h.value})
	h.taps.record = true
	t.Cleanup(h.taps.close)
	ports := must[[]int](t)(dev.FreePorts(watched))
	watch := func(c *cluster.Cluster, i int) error {
		if i >= watched {
			return nil
		}
		listens := fmt.Sprint("127.0.0.1:", ports[i])
		c.Node(i).Setenv("DSV_API_LISTEN", listens)
		c.Node(i).Setenv(keylog.Variable, h.keyLogOf(i))
		c.Node(i).Setenv("GOGC", "off")
		return h.taps.front(string(c.NodeID(i))+" API", strings.TrimPrefix(c.Endpoint(i), "https://"), listens)
	}
	options := cluster.Options{Dir: h.dir, Bin: buildWithKeyLog(t), Front: h.taps.front, Configure: watch, SharedAudience: true}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	h.Cluster = must[*cluster.Cluster](t)(cluster.Start(ctx, options))
	t.Cleanup(func() { _ = h.Close() })
	return h
}

func (h *house) keyLogOf(i int) string { return filepath.Join(h.dir, fmt.Sprint("keys-", i)) }

// day runs testdata/day.sh with the first node as the only endpoint. It returns the marks of its values and the token.
func (h *house) day(t *testing.T, ns string, token dsv.Secret, env ...string) []mark {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", must[string](t)(filepath.Abs("testdata/day.sh")))
	cmd.Dir = t.TempDir()
	cmd.WaitDelay = 10 * time.Second
	cmd.Env = append(env,
		"PATH="+filepath.Dir(h.Program("dsvctl"))+":"+os.Getenv("PATH"),
		"HOME="+cmd.Dir,
		"DSV_ADDR="+h.Endpoint(0),
		"DSV_CA="+h.Layout().CACert(),
		"DSV_TOKEN="+string(token.Reveal()),
		"NS="+ns,
		"VALUE="+h.value.text,
	)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the day in %s: %v\n%s", ns, err, out)
	}
	marks := append(marksOfToken(t, token), h.value)
	for drawn := range strings.Lines(string(must[[]byte](t)(os.ReadFile(filepath.Join(cmd.Dir, "drawn"))))) {
		marks = append(marks, markOf("drawn value", strings.TrimSpace(drawn)))
	}
	return marks
}

func (h *house) seenBy(t *testing.T, i int) map[string][]byte {
	return map[string][]byte{"traffic": h.trafficOf(t, i), "memory": memoryOf(t, h.Node(i).PID())}
}

// trafficOf returns in plaintext all that a watched node has exchanged with clients and with other nodes.
func (h *house) trafficOf(t *testing.T, i int) (all []byte) {
	h.taps.mu.Lock()
	recordings := lists.Map(h.taps.recordings, func(r *recording) recording { return *r })
	h.taps.mu.Unlock()
	keys := readKeyLog(t, h.keyLogOf(i))
	links := 0
	for _, r := range recordings {
		plain := keys.open(t, r)
		answered := r.what == string(h.NodeID(i))+" API" && len(r.fromServer) > 0
		if answered && plain == nil {
			t.Errorf("%s: the key log lacks a connection", r.what)
		}
		if plain != nil && strings.HasSuffix(r.what, " peer") {
			links++
		}
		all = append(all, plain...)
	}
	if links < h.Nodes()-1 {
		t.Errorf("only %d links of %s were opened", links, h.NodeID(i))
	}
	return all
}

// memoryOf returns the private, writable memory of a process, without the pages that are all zeros.
func memoryOf(t *testing.T, pid int) (dump []byte) {
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", pid))
	if err != nil {
		need.Missing(t, "the right to read a child's memory: %v", err)
	}
	defer memory.Close()
	buffer := make([]byte, len(zeros))
	for line := range strings.Lines(string(must[[]byte](t)(os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))))) {
		var low, high int
		var rights string
		_, _ = fmt.Sscanf(line, "%x-%x %s", &low, &high, &rights)
		for ; rights == "rw-p" && low < high; low += len(buffer) {
			n := must[int](t)(memory.ReadAt(buffer[:min(len(buffer), high-low)], int64(low)))
			for page := range slices.Chunk(buffer[:n], os.Getpagesize()) {
				if !bytes.HasPrefix(zeros, page) {
					dump = append(dump, page...)
				}
			}
		}
	}
	return dump
}

// mostShards returns the largest number of shards of one version of a namespace that stand in seen.
func (h *house) mostShards(t *testing.T, ns string, seen []byte) (most int) {
	for _, record := range h.readLog(t) {
		for _, commit := range inspect.Commits(record.Record) {
			prepare := meta.DecodePrepare(commit.GetPrepare())
			if prepare.Msg.GetNamespace() != ns {
				continue
			}
			for i, op := range prepare.Msg.GetOps() {
				set := dsv.ShareSet{Tx: prepare.Tx, Op: uint16(i)}
				size := shard.EncodedSize(int(op.GetPaddedSize()), h.Topology().Quorum.K)
				found := digestsOfShards(seen, set, size)
				most = max(most, lists.Count(op.GetDigests(), func(digest []byte) bool { return found[string(digest)] }))
			}
		}
	}
	return most
}

// digestsOfShards returns the digests of all in seen that begins like a shard of the set.
func digestsOfShards(seen []byte, set dsv.ShareSet, size int) map[string]bool {
	digests := map[string]bool{}
	for {
		at := bytes.Index(seen[1:], set.Bytes()) // A shard has one byte before its set.
		if at < 0 || at+size > len(seen) {
			return digests
		}
		digests[string(shard.Digest(seen[at:at+size]))] = true
		seen = seen[at+1:]
	}
}
