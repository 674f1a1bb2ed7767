package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/disk"
)

// Beside the damages of package disk: files are put back as they were some seconds ago.
const (
	oldCopy    = "old"
	everything = "*" // the whole data directory
)

// fullLoadFor is how long damaged nodes recover under the full load, in a run that has no fixed length. A node with a
// new store replays all writes of the run. So without a limit, each recovery would give the clients time to write more
// than the one before, and the times would grow exponentially.
const fullLoadFor = 3 * time.Second

// damage ends some nodes, harms their files and starts them. It is over when they are in sync again.
func (r *run) damage(ctx context.Context, f fault) error {
	// The faults of other lanes may hold up every step here.
	ctx, cancel := context.WithTimeout(ctx, *patience+max(0, time.Until(r.began.Add(r.Length))))
	defer cancel()
	if err := r.recovers(ctx, f.Nodes); err != nil { // an earlier fault may have killed them just now
		return err
	}
	if f.Damage.How == oldCopy || f.Damage.Files == "store/*.sst" { // a node that stops writes a table
		if err := r.restart(ctx, f); err != nil {
			return err
		}
	}
	if len(f.Nodes) > 1 {
		// An acknowledged write survives w-k lost disks, which is one; n-k only when all have its shards.
		r.load.readOnly.Store(true)
		if err := r.awaitRest(ctx); err != nil {
			return err
		}
	}
	err := each(f.Nodes, func(i int) error { return r.end(ctx, i, f.Damage.Kill) })
	r.load.readOnly.Store(false)
	if err != nil {
		return err
	}
	rnd := f.rand()
	if err := each(f.Nodes, func(i int) error { return r.harm(rnd, i, f.Damage) }); err != nil {
		return err
	}
	if r.Length == 0 {
		defer r.load.throttleAfter(ctx, fullLoadFor)()
	}
	return r.startDamaged(ctx, f.Nodes)
}

// awaitRest waits until no write is under way, and every holder has all its shards.
func (r *run) awaitRest(ctx context.Context) error {
	if err := cluster.Retry(ctx, *patience, func() error {
		if r.load.writing.Load() > 0 {
			return errors.New("a client still writes")
		}
		return nil
	}); err != nil {
		return err
	}
	return r.awaitInSync(ctx, *patience)
}

func (r *run) oldDir(i int) string { return filepath.Join(r.dir, "old", name(i)) }

// restart stops the nodes, copies their directories if the fault needs that, and lets them work for a moment.
func (r *run) restart(ctx context.Context, f fault) error {
	err := each(f.Nodes, func(i int) error {
		err := r.end(ctx, i, false)
		if err == nil && f.Damage.How == oldCopy {
			err = errors.Join(os.RemoveAll(r.oldDir(i)), disk.Copy(r.c.DataDir(i), r.oldDir(i)))
		}
		return errors.Join(err, r.c.Node(i).Start())
	})
	if err == nil {
		err = r.recovers(ctx, f.Nodes)
	}
	sleep.For(ctx, time.Second)
	return err
}

// end kills a node, or stops it in order.
func (r *run) end(ctx context.Context, i int, kill bool) error {
	p := r.c.Node(i)
	if kill {
		return p.Kill()
	}
	defer context.AfterFunc(ctx, func() { _ = p.Kill() })()
	if err := errors.Join(p.Stop(), ctx.Err()); err != nil {
		return fmt.Errorf("%s does not stop: %w", name(i), err)
	}
	return nil
}

func (r *run) harm(rnd *rand.Rand, i int, d disk.Damage) error {
	do := d.Do
	if d.How == oldCopy {
		do = func(rnd *rand.Rand, dir string) (string, error) { return putBack(rnd, r.oldDir(i), dir, d.Files) }
	}
	file, err := do(rnd, r.c.DataDir(i))
	if err == nil { // else a later power cut would damage what was put back
		err = exec.Command("sync", "--file-system", r.c.DataDir(i)).Run()
	}
	switch {
	case errors.Is(err, disk.ErrNoFile):
		r.say("  %s has no such file", name(i))
		return nil
	case isFlip(d):
		r.tally.add("files with a flipped bit", 1)
	case d.How == oldCopy:
		r.tally.add("files or directories put back", 1)
	default:
		r.tally.add("files cut, zeroed or removed", 1)
	}
	r.note("  %s: %s", name(i), file)
	return err
}

// putBack copies one file from an old directory, or all of it.
func putBack(rnd *rand.Rand, old, dir, files string) (string, error) {
	if files == everything {
		return files, errors.Join(os.RemoveAll(dir), disk.Copy(old, dir))
	}
	all, err := filepath.Glob(filepath.Join(old, files))
	if err != nil || len(all) == 0 {
		return "", errors.Join(err, disk.ErrNoFile)
	}
	file := strings.TrimPrefix(pick(rnd, all), old)
	return file, disk.Copy(old+file, dir+file)
}

// startDamaged starts nodes with damaged files. Each one gets in sync, or ends and says what to move
// away. Then this does what docs/runbooks/disk-damaged.md says. No node may end twice.
func (r *run) startDamaged(ctx context.Context, list []int) error {
	before := map[int]int{}
	if err := each(list, func(i int) error { before[i] = len(r.said(i)); return r.c.Node(i).Start() }); err != nil {
		return err
	}
	var ended []int
	for _, i := range list {
		if err := r.recovers(ctx, []int{i}); err == nil {
			r.tally.add("damaged nodes that went on", 1)
		} else if r.c.Node(i).Running() {
			return err
		} else {
			ended = append(ended, i)
		}
	}
	for _, i := range ended {
		away, last, err := disk.ParseRefusal(r.said(i)[before[i]:], r.c.DataDir(i))
		if err != nil {
			return fmt.Errorf("%s has ended: %w", name(i), err)
		}
		r.say("  %s: %s", name(i), strings.ReplaceAll(last, r.c.DataDir(i), "DATA"))
		r.tally.add("damaged nodes that ended and said why", 1)
		if err := r.mayStop(ctx, i, len(ended) > 1); err != nil {
			return err
		}
		if err := os.Rename(away, r.aside(i)); err != nil {
			return err
		}
	}
	if err := each(ended, func(i int) error { return r.c.Node(i).Start() }); err != nil {
		return err
	}
	if err := r.recovers(ctx, list); err != nil {
		return err
	}
	return each(ended, func(i int) error { return os.RemoveAll(r.aside(i)) })
}

func (r *run) aside(i int) string { return r.c.DataDir(i) + ".damaged" }

// mayStop waits for the yes of dsvctl. Where two nodes have ended, it never comes: each waits for the
// other. The documents show no way out of that, so this goes on after the no.
func (r *run) mayStop(ctx context.Context, i int, twoEnded bool) error {
	limit, _ := ctx.Deadline()
	return cluster.Retry(ctx, time.Until(limit), func() error {
		out, err := r.c.Ctl(ctx, "nodes", "may-stop", name(i)).CombinedOutput()
		if err != nil && twoEnded && bytes.Contains(out, []byte("does not answer")) {
			r.say("  against dsvctl, which says: %s", strings.Join(strings.Fields(string(out)), " "))
			r.tally.add("damaged stores moved though may-stop said no", 1)
			return nil
		}
		if err != nil {
			return fmt.Errorf("dsvctl nodes may-stop: %w: %s", err, out)
		}
		return nil
	})
}

// recovers waits until some nodes say that they have all their shards. It is an error if one ends.
func (r *run) recovers(ctx context.Context, list []int) error {
	limit, _ := ctx.Deadline()
	return each(list, func(i int) error {
		err := cluster.Retry(ctx, time.Until(limit), func() error {
			if !r.c.Node(i).Running() {
				return nil
			}
			_, _, err := r.status(ctx, i)
			return err
		})
		if !r.c.Node(i).Running() {
			return fmt.Errorf("%s has ended:\n%s", name(i), r.c.Node(i).Output())
		}
		return err
	})
}
