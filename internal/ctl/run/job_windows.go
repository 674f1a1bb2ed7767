package run

import (
	"cmp"
	"errors"
	"os/exec"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// job is a Windows job object: a process with all its descendants.
// They are killed if dsvctl exits before it has called release.
type job struct{ handle windows.Handle }

func newJob() (job, error) {
	handle, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return job{}, err
	}
	j := job{handle}
	if err := j.setLimits(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE); err != nil {
		j.release()
		return job{}, err
	}
	return j, nil
}

// setLimits sets the job's limit flags. It always lets a daemon break away from the job on request.
func (j job) setLimits(flags uint32) error {
	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	limits.BasicLimitInformation.LimitFlags = flags | windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	var pinner runtime.Pinner // The call takes the address as a number.
	pinner.Pin(limits)
	defer pinner.Unpin()
	_, err := windows.SetInformationJobObject(j.handle, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits)))
	return err
}

// start starts a command in the job.
// The process is suspended until it has joined, so it cannot start anything outside the job.
func (j job) start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.CreationFlags |= windows.CREATE_SUSPENDED
	if err := cmd.Start(); err != nil {
		return err
	}
	var errAssign error
	errHandle := cmd.Process.WithHandle(func(process uintptr) {
		errAssign = windows.AssignProcessToJobObject(j.handle, windows.Handle(process))
	})
	err := cmp.Or(errHandle, errAssign)
	if err == nil {
		err = resume(cmd.Process.Pid)
	}
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	return err
}

// resume lets the threads of a new process run. Package os keeps no handle of them.
func resume(pid int) error {
	threads, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPTHREAD, 0)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(threads)
	result := errors.New("its thread cannot be resumed")
	entry := windows.ThreadEntry32{Size: uint32(unsafe.Sizeof(windows.ThreadEntry32{}))}
	for err := windows.Thread32First(threads, &entry); err == nil; err = windows.Thread32Next(threads, &entry) {
		if int(entry.OwnerProcessID) == pid && resumeThread(entry.ThreadID) == nil {
			result = nil
		}
	}
	return result
}

func resumeThread(id uint32) error {
	thread, err := windows.OpenThread(windows.THREAD_SUSPEND_RESUME, false, id)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(thread)
	_, err = windows.ResumeThread(thread)
	return err
}

func (j job) kill() error { return windows.TerminateJobObject(j.handle, 1) }

// jobAccounting is a JOBOBJECT_BASIC_ACCOUNTING_INFORMATION.
type jobAccounting struct {
	_               [4]int64
	_               [2]uint32
	activeProcesses uint32
	_               uint32
}

// awaitEmpty waits for killed processes, which may still hold a port or a file.
func (j job) awaitEmpty(timeout time.Duration) {
	info := new(jobAccounting)
	var pinner runtime.Pinner
	pinner.Pin(info)
	defer pinner.Unpin()
	deadline := time.Now().Add(timeout)
	for time.Now().Before(deadline) {
		err := windows.QueryInformationJobObject(j.handle, windows.JobObjectBasicAccountingInformation,
			uintptr(unsafe.Pointer(info)), uint32(unsafe.Sizeof(*info)), nil)
		if err != nil || info.activeProcesses == 0 {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// release closes the job. Processes that the program has left in the background keep running, as they would without dsvctl.
func (j job) release() {
	_ = j.setLimits(0)
	_ = windows.CloseHandle(j.handle)
}

// WithDescendants runs a command that has a context.
// When the context is done, it kills the command and all its descendants.
func WithDescendants(cmd *exec.Cmd) error {
	tree, err := newJob()
	if err != nil {
		return err
	}
	defer tree.release()
	cmd.Cancel = func() error {
		_ = cmd.Process.Kill() // It may not be in the job yet.
		return tree.kill()
	}
	if err := tree.start(cmd); err != nil {
		return err
	}
	return cmd.Wait()
}
