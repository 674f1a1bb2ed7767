package dial

// Sockets of Windows report completion and not readiness, so Direct leaves them as they are, and calls neither of these.
var read, write func(fd int, b []byte) (int, error)
