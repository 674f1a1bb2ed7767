package run

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// lastSignal is the highest number of a signal, the real-time signals included.
const lastSignal = 64

// memoryDir returns the first of dirs that is in memory, "" if none is.
func memoryDir(dirs ...string) string {
	for _, dir := range dirs {
		var s unix.Statfs_t
		if unix.Statfs(dir, &s) == nil && s.Type == unix.TMPFS_MAGIC && unix.Access(dir, unix.W_OK) == nil {
			return dir
		}
	}
	return ""
}

// parents returns the parent of each process that runs.
func parents() map[int]int {
	of := map[int]int{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is good
	for _, file := range files {
		var pid, parent int
		var state string
		text, _ := os.ReadFile(file) // it may have ended
		_, _ = fmt.Sscan(string(text), &pid)
		if _, err := fmt.Sscan(string(text[bytes.LastIndexByte(text, ')')+1:]), &state, &parent); err == nil && state != "Z" {
			of[pid] = parent
		}
	}
	return of
}

// asParent returns attributes with which a child gets SIGTERM if this process is killed.
// It also hides the memory of this process, which has the token, from other programs of the same user.
func asParent() *unix.SysProcAttr {
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // it fails for other values only
	return &unix.SysProcAttr{Pdeathsig: unix.SIGTERM}
}

// withoutSIGTTOU lets do change the terminal from the background, which would normally stop the process.
// It blocks the signal in one thread, because children would inherit an ignored signal.
func withoutSIGTTOU(do func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var blocked, before unix.Sigset_t
	blocked.Val[0] = 1 << (unix.SIGTTOU - 1)
	if unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &before) == nil {
		do()
		_ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
	}
}
