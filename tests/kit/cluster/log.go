package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/kafka"
)

// StopLog kills every broker; StartLog brings them back.
func (c *Cluster) StopLog() error {
	if c.broker != nil {
		return c.broker.Kill()
	}
	var errs []error
	for i := 1; i <= c.opt.Kafka; i++ {
		errs = append(errs, c.kafka.Kill(i))
	}
	return errors.Join(errs...)
}

// StartLog starts the brokers that StopLog killed, on the same disks.
func (c *Cluster) StartLog(ctx context.Context) error {
	if c.broker != nil {
		if err := c.broker.Start(); err != nil {
			return err
		}
		return c.waitPort(ctx, c.brokerAt, c.broker)
	}
	errs := make([]error, c.opt.Kafka)
	var wg sync.WaitGroup
	for i := range errs { // all at once: none is ready before most of them run
		wg.Go(func() { errs[i] = c.kafka.Restart(ctx, i+1) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// LoseLog kills the embedded broker and starts it with an empty disk.
func (c *Cluster) LoseLog(ctx context.Context) error {
	return errors.Join(c.broker.Kill(), os.RemoveAll(filepath.Join(c.opt.Dir, "broker")), c.StartLog(ctx))
}

// DamageLog cuts the file of a partition in half while the embedded broker is off.
func (c *Cluster) DamageLog(ctx context.Context, p dsv.Partition) error {
	if err := c.broker.Kill(); err != nil {
		return err
	}
	name := fmt.Sprintf("test.log-%d", p)
	if p == commitlog.Control {
		name = "test.control-0"
	}
	files, err := filepath.Glob(filepath.Join(c.opt.Dir, "broker", "partitions", name, "*.dat"))
	if err != nil || len(files) != 1 {
		return fmt.Errorf("the files of partition %d: %q, %w", p, files, err)
	}
	info, err := os.Stat(files[0])
	if err != nil {
		return err
	}
	return errors.Join(os.Truncate(files[0], info.Size()/2), c.StartLog(ctx))
}

// MoveLog starts another embedded broker with an empty disk, and writes its address into the
// files of the nodes, as the operator would. It returns the old one, which runs on.
func (c *Cluster) MoveLog(ctx context.Context) (old *Process, err error) {
	ports, err := dev.FreePorts(1)
	if err != nil {
		return nil, err
	}
	from, to := c.topo.Log.Brokers[0], loopback(ports[0])
	var files []string
	for _, n := range c.topo.Nodes {
		files = append(files, c.lay.NodeConfig(n.ID))
	}
	for _, path := range files {
		text, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, bytes.ReplaceAll(text, []byte(from), []byte(to)), 0o600)
		}
		if err != nil {
			return nil, err
		}
	}
	old = c.broker
	var args []string
	for _, arg := range old.args {
		args = append(args, strings.ReplaceAll(strings.ReplaceAll(arg, from, to), filepath.Join(c.opt.Dir, "broker"), filepath.Join(c.opt.Dir, "moved")))
	}
	c.broker = c.process("moved", nil, args...)
	c.topo.Log.Brokers[0], c.brokerAt = to, to
	return old, c.startLog(ctx)
}

// LogRunning reports whether every broker has a process, also a paused one.
func (c *Cluster) LogRunning() bool {
	if c.broker != nil {
		return c.broker.Running()
	}
	for i := 1; i <= c.opt.Kafka; i++ {
		if !c.kafka.Running(i) {
			return false
		}
	}
	return true
}

// PauseLog freezes every broker: its connections stay open, but nothing is answered until ResumeLog.
func (c *Cluster) PauseLog() error {
	if c.broker != nil {
		return c.broker.Pause()
	}
	var errs []error
	for i := 1; i <= c.opt.Kafka; i++ {
		errs = append(errs, c.kafka.Pause(i))
	}
	return errors.Join(errs...)
}

// ResumeLog undoes PauseLog. It does nothing to a broker that is not paused.
func (c *Cluster) ResumeLog() error {
	if c.broker != nil {
		return c.broker.Resume()
	}
	var errs []error
	for i := 1; i <= c.opt.Kafka; i++ {
		if c.kafka.Running(i) {
			errs = append(errs, c.kafka.Resume(i))
		}
	}
	return errors.Join(errs...)
}

func (c *Cluster) startLog(ctx context.Context) error {
	if c.broker != nil {
		if err := c.broker.Start(); err != nil {
			return err
		}
		return c.waitPort(ctx, c.brokerAt, c.broker)
	}
	_, port, err := net.SplitHostPort(c.topo.Log.Brokers[0])
	if err != nil {
		return err
	}
	base, err := strconv.Atoi(port)
	if err != nil {
		return err
	}
	o := kafka.Options{Brokers: c.opt.Kafka, Dir: filepath.Join(c.opt.Dir, "kafka"), TLSDir: c.lay.Broker(), BasePort: base - 11, Behind: c.frontOf("broker") != nil, Heap: c.opt.Heap, Java: c.opt.Java, Machine: c.opt.Machine}
	o.Properties = c.opt.KafkaProperties
	if c.opt.Bundled {
		o.Settings = c.bundledSettings
	}
	if c.kafka, err = kafka.Start(ctx, o); err != nil || !c.opt.Bundled {
		return err
	}
	return c.allowNodes(ctx)
}
