package machine

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
)

// The hidden commands of dsvctl by which a restore calls Inspect and ReceiveBackup on another machine.
const (
	InspectCommand = "restore-inspect"
	ReceiveCommand = "restore-receive"
)

// Inspect is Machine.Inspect on a host, for the archive of its bundle. It has no time limit, since the machine may
// have to read a large backup.
func (s SSH) Inspect(ctx context.Context, host string, archive []byte) (in Inspection, _ error) {
	output, err := s.stream(ctx, host, sending(archive), asRoot+" dsvctl", InspectCommand)
	if err != nil {
		return in, err
	}
	output = bytes.TrimSpace(output)
	lastLine := output[bytes.LastIndexByte(output, '\n')+1:] // A login may print others before it.
	if err := json.Unmarshal(lastLine, &in); err != nil {
		return in, fmt.Errorf("its dsvctl has answered %.200q", output)
	}
	return in, nil
}

// SendBackup is Machine.ReceiveBackup on a host, for the backup that send writes.
func (s SSH) SendBackup(ctx context.Context, host, sum string, send func(io.Writer) error) error {
	_, err := s.stream(ctx, host, send, asRoot+" dsvctl", ReceiveCommand, sum)
	return err
}
