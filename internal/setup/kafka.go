package setup

import (
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/node"
)

// kafkaFiles are the names that the files of node.KafkaConfig.Files have in the folders of the nodes
// and of the operator. Init uses the operator's.
var kafkaFiles = [...]string{"kafka-ca.crt", "kafka.crt", "kafka.key", "kafka.password"}

// kafkaIn returns k with its files in dir.
func kafkaIn(dir string, k node.KafkaConfig) node.KafkaConfig {
	for i, p := range k.Files() {
		if *p != "" {
			*p = filepath.Join(dir, kafkaFiles[i])
		}
	}
	return k
}

// topics returns what the names of both topics begin with.
func (t *Topology) topics() string { return t.Log.Kafka.TopicPrefix + t.Cluster.Name }

// checkKafka reads the files that the topology names.
func (t *Topology) checkKafka() error {
	f := &node.Faults{}
	t.Log.Kafka.CheckFiles(f)
	return f.Err("topology", "")
}

// copyKafka copies the files that dir lacks. Existing files stay, because dir may have its own.
func (r *Runner) copyKafka(dir string) error {
	from, to := r.t.Log.Kafka, kafkaIn(dir, r.t.Log.Kafka)
	for i, p := range to.Files() {
		if *p == "" || exists(*p) {
			continue
		}
		b, err := os.ReadFile(*from.Files()[i])
		if err != nil {
			return local(*from.Files()[i], err)
		}
		err = r.write(*p, b, 0o600)
		clear(b)
		if err != nil {
			return err
		}
	}
	return nil
}
