package setup

import (
	"cmp"
	"io"

	"github.com/dsvault/dsv/internal/config"
)

// View is Open for a command that only reads. It takes no lock, and is not closed.
func View(dir string) (*Runner, error) {
	t, err := readStored(Layout{dir})
	if t == nil || err != nil {
		return nil, cmp.Or(err, conflict(dir, "is not the directory of a cluster: dsvctl init makes one"))
	}
	return &Runner{Options: Options{Dir: dir}, lay: Layout{dir}, t: *t, out: io.Discard}, nil
}

// SayTo changes where the runner writes what it does.
func (r *Runner) SayTo(out io.Writer) { r.out = out }

// OperatorConfig returns the members and the log, with the operator's certificate and Kafka login.
func (r *Runner) OperatorConfig() config.Config {
	c := r.t.NodeConfig(Node{})
	c.Identity = Identity(r.lay.Operator())
	c.Log.Kafka = kafkaIn(r.lay.Operator(), r.t.Log.Kafka)
	return c
}
