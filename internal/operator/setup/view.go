package setup

import (
	"cmp"
	"io"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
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

// adminConfig returns what it takes to reach Kafka as the operator, without the key of the records.
func (r *Runner) adminConfig() (commitlog.Config, error) {
	operator := r.OperatorConfig()
	id, err := identity.Load(operator.Identity)
	if err != nil {
		return commitlog.Config{}, err
	}
	cfg, _, err := operator.LogClient(id)
	cfg.Dial = r.Dial
	return cfg, err
}

// kafkaAdmin reaches Kafka as the operator. The caller closes the result.
func (r *Runner) kafkaAdmin() (*commitlog.Admin, error) {
	cfg, err := r.adminConfig()
	if err != nil {
		return nil, err
	}
	return commitlog.NewAdmin(cfg)
}
