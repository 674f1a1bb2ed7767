package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// A reader is a program in readers/, with its interpreter before it and its arguments after it. It
// reads DSV with DSV's library, and OpenBao with hvac or node-vault. It takes a readerJob as its
// input, prints null when it has warmed up, and then a readerResult.
type reader []string

var (
	pythonReader      = reader{"python3", "reads.py", "sync"}
	pythonAsyncReader = reader{"python3", "reads.py", "async"}
	nodeReader        = reader{"node", "reads.cjs"}
)

type readerJob struct {
	Ours      bool     `json:"ours"`
	Addresses []string `json:"addresses"`
	CA        string   `json:"ca"`
	Token     string   `json:"token"`
	Paths     []string `json:"paths"`
	Clients   int      `json:"clients"`
	Warm      float64  `json:"warm"`
	Seconds   float64  `json:"seconds"`
}

// readerResult has seconds.
type readerResult struct {
	Times []float64
	CPU   float64
}

// readWithLibrary takes a turn in which one process of the row's reader has all its clients.
func (s *system) readWithLibrary(ctx context.Context, o options, r row) (turn, error) {
	cmd, err := s.readerCommand(ctx, o, r)
	if err != nil {
		return turn{}, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return turn{}, err
	}
	if err := cmd.Start(); err != nil {
		return turn{}, err
	}
	t, err := s.followReader(json.NewDecoder(output))
	return t, cmp.Or(cmd.Wait(), err)
}

func (s *system) readerCommand(ctx context.Context, o options, r row) (*exec.Cmd, error) {
	if o.libraries == "" {
		return nil, errors.New("-libraries is not set: make bench-peer installs them")
	}
	job := readerJob{
		Ours:      s.cluster != nil,
		Addresses: lists.Map(s.addrs, func(addr string) string { return "https://" + addr }),
		CA:        s.caFile,
		Token:     s.token,
		Clients:   r.clients,
		Warm:      o.phase.Seconds() / 2,
		Seconds:   o.phase.Seconds(),
	}
	for n := range s.workingSet {
		job.Paths = append(job.Paths, s.workingPath(n))
	}
	input, err := json.Marshal(job)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, r.reader[0], r.reader[1:]...)
	cmd.Dir = programs.InRoot("tests/bench/peer/readers")
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stderr = os.Stderr
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"),
		"HOME=" + os.Getenv("HOME"),
		"PYTHONPATH=" + filepath.Join(o.libraries, "python"),
		"NODE_PATH=" + filepath.Join(o.libraries, "node", "node_modules"),
		"NODE_EXTRA_CA_CERTS=" + job.CA,
		"DSV_ADDR=" + strings.Join(job.Addresses, ","),
		"DSV_CA=" + job.CA,
		"DSV_TOKEN=" + job.Token,
	}
	return cmd, nil
}

func (s *system) followReader(output *json.Decoder) (turn, error) {
	var result readerResult
	if err := output.Decode(&result); err != nil {
		return turn{}, err
	}
	finish := s.startTurn()
	if err := output.Decode(&result); err != nil {
		return turn{}, err
	}
	duration := func(seconds float64) time.Duration { return time.Duration(seconds * 1e9) }
	t := finish(lists.Map(result.Times, duration))
	t.client = duration(result.CPU / float64(len(result.Times)))
	return t, nil
}
