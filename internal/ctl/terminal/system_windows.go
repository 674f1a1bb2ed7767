package terminal

import (
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/term"
)

// EndOfInput is what a user types to end standard input.
const EndOfInput = "Ctrl-Z and Enter"

// leadsProcessGroup is false, because nothing on Windows distinguishes a typed command from a line of a script.
func leadsProcessGroup() bool { return false }

// makeRaw turns echo and line editing off. restore drops unread input, so the shell gets nothing that was meant for us.
func makeRaw(fd int) (restore func(), err error) {
	before, err := term.MakeRaw(fd)
	return func() {
		_ = windows.FlushConsoleInputBuffer(windows.Handle(fd))
		_ = term.Restore(fd, before)
	}, err
}

var readConsoleInput = windows.NewLazySystemDLL("kernel32.dll").NewProc("ReadConsoleInputW")

// inputRecord is an INPUT_RECORD, laid out as for a key.
type inputRecord struct {
	kind    uint16
	keyDown uint32
	_       [3]uint16
	char    uint16
	_       uint32
}

// drainInput drops what follows an answer, until no text has arrived for 0.1 s, or for 1 s after some did. It reports
// whether there was text. It reads events, because releasing a key ends a wait, but would leave a read of text blocked.
func drainInput(console *os.File) (more bool) {
	deadline := time.Now().Add(100 * time.Millisecond)
	for {
		timeout := max(time.Until(deadline).Milliseconds(), 0)
		state, err := windows.WaitForSingleObject(windows.Handle(console.Fd()), uint32(timeout))
		if err != nil || state != windows.WAIT_OBJECT_0 {
			return more
		}
		var event inputRecord
		var count uint32
		ok, _, _ := readConsoleInput.Call(console.Fd(), uintptr(unsafe.Pointer(&event)), 1, uintptr(unsafe.Pointer(&count)))
		if ok == 0 {
			return more
		}
		if event.kind == windows.KEY_EVENT && event.keyDown != 0 && event.char >= ' ' {
			more = true
			deadline = time.Now().Add(time.Second)
		}
	}
}

// EnableEscapeCodes makes a console act on escape codes, which an older one would print. It ignores any other file.
func EnableEscapeCodes(f *os.File) {
	var mode uint32
	if console := windows.Handle(f.Fd()); windows.GetConsoleMode(console, &mode) == nil {
		_ = windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
	}
}
