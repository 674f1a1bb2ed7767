package servers

import (
	"os"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

// Assign writes this server into the configuration file of node i, which takes it at its next start.
func (s *Server) Assign(c *cluster.Cluster, i int) error {
	path := c.Layout().NodeConfig(c.NodeID(i))
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var file map[string]any
	if err := yaml.Unmarshal(text, &file); err != nil {
		return err
	}
	file["store"] = s.Config
	text, err = yaml.Marshal(file)
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}
