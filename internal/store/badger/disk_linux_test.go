package badger

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

// loopDir is where TestPowerCutOfADisk makes its disk, if it is to run: it needs
// root and loop devices, and 600 MB.
const loopDir = "STORE_LOOP_DIR"

// The power of a real disk goes: an ext4 on a loop device is shut down while a process writes
// to it. What the kernel had not written to the device by then is lost. Each acknowledged
// commit is still there, and no part of one.
func TestPowerCutOfADisk(t *testing.T) {
	base := os.Getenv(loopDir)
	if base == "" {
		t.Skip(loopDir + " is not set")
	}
	for round := range 8 {
		t.Run(fmt.Sprint(round), func(t *testing.T) { cutDisk(t, base, time.Duration(400+round*450)*time.Millisecond) })
	}
}

func cutDisk(t *testing.T, base string, after time.Duration) {
	work, err := os.MkdirTemp(base, "")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(work)) })
	disk, at := filepath.Join(work, "disk"), filepath.Join(work, "mnt")
	must(t, os.Mkdir(at, 0o700))
	run(t, "truncate", "-s", "600M", disk)
	run(t, "mkfs.ext4", "-q", "-F", disk)
	unmount := mount(t, disk, at)

	cmd, lines := startChild(t, filepath.Join(at, "store"))
	acked := map[string]bool{}
	for end := time.Now().Add(after); time.Now().Before(end) && lines.Scan(); {
		noteAck(t, lines.Text(), acked)
	}
	shutDown(t, at)
	must(t, cmd.Process.Kill())
	_ = cmd.Wait()
	unmount()

	mount(t, disk, at)
	s := openTest(t, filepath.Join(at, "store"), Options{memTable: 1 << 20})
	t.Cleanup(func() { must(t, s.Close()) }) // before it is unmounted
	checkAfterKill(t, s, acked)
	t.Logf("%d commits were acknowledged", len(acked))
}

// shutDown makes the kernel write nothing more to the disk of a file system: no data, and no
// end to its journal (EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH, linux/fs/ext4/ext4.h).
func shutDown(t *testing.T, at string) {
	t.Helper()
	dir, err := os.Open(at)
	must(t, err)
	defer dir.Close()
	noLogFlush := uint32(2)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, dir.Fd(), 0x8004587d, uintptr(unsafe.Pointer(&noLogFlush))); errno != 0 {
		t.Fatalf("shut down %s: %v", at, errno)
	}
}

func run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v %s", name, args, err, out)
	}
}

func mount(t *testing.T, disk, at string) (unmount func()) {
	t.Helper()
	run(t, "mount", "-o", "loop", disk, at)
	mounted := true
	unmount = func() {
		if mounted {
			mounted = false
			run(t, "umount", at)
		}
	}
	t.Cleanup(unmount)
	return unmount
}

// A disk is mounted over the open store just as Badger makes a table of its log. Neither store may lose anything.
func TestATableIsWrittenWhereTheStoreWasOpened(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	other := openTest(t, dir+".first", Options{})
	put(t, other, "k", "on the disk")
	mounted := copyDir(t, dir+".first") // as a crash leaves it
	must(t, other.Close())
	s := openTest(t, dir, Options{})
	put(t, s, "k", "under the mount")
	must(t, errors.Join(os.Rename(dir, dir+".hidden"), os.Rename(mounted, dir)))
	_ = s.db.Close() // it writes the table, and deletes the log
	s.cancel()       // the process dies
	s.ballast.Wait()
	must(t, errors.Join(s.wal.close(), s.unlock()))
	for path, want := range map[string]string{dir: "on the disk", dir + ".hidden": "under the mount"} {
		s := openTest(t, path, Options{})
		same(t, path, get(t, s, "k"), want)
		must(t, s.Close())
	}
}
