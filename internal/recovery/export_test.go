package recovery

import "io"

// SendBackup and CloseLog are what a node answers.
func (s *Source) SendBackup(w io.Writer) error  { _, err := s.sendBackup(w); return err }
func (s *Source) CloseLog(conn io.Reader) error { return s.closeLog(conn) }

// WriteFrame writes what somebody sends.
func WriteFrame(w io.Writer, b []byte) error { return writeFrame(w, b) }
