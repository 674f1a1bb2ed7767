package rescue

import "io"

// Report, SendBackup and CloseLog are what a node answers.
func (s *Source) Report() (Report, error)       { return s.report() }
func (s *Source) SendBackup(w io.Writer) error  { return s.sendBackup(w) }
func (s *Source) CloseLog(conn io.Reader) error { return s.close(conn) }

// WriteFrame writes what somebody sends.
func WriteFrame(w io.Writer, b []byte) error { return writeFrame(w, b) }
