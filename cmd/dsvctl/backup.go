package main

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/setup"
)

func backupCommand(a *app) *cobra.Command {
	var cluster, out string
	var together bool
	c := &cobra.Command{
		Use: "backup NODE --out DIR", Short: "Copy what one node has into a file", Args: args(1, 1),
		Long: "Copy the store of a node into a new file. It is encrypted under the node's root key, which the people can open;\n" +
			"as many backups as it takes nodes to read a secret, and their keys, are every secret. So keep them in different\n" +
			"places. dsvctl init --restore makes the cluster again from them.\n\n" +
			"It needs an administrator's token, and people/cluster.yaml of dsvctl init, in which nothing is secret.",
		Example: "  dsvctl backup n1 --out /mnt/site-a --cluster cluster.yaml --admin-token-file admin.token",
		RunE: func(cmd *cobra.Command, list []string) error {
			if out == "" || cluster == "" {
				return usage("--out and --cluster are needed: the directory for the backup, and the file people/cluster.yaml that dsvctl init made")
			}
			info, err := people.ReadCluster(cluster)
			if err != nil {
				return usage(err.Error())
			}
			admin, err := a.adminToken()
			if err != nil {
				return err
			}
			defer admin.Secret.Wipe()
			key := admin.Key()
			defer clear(key)
			path, lacks, err := setup.Backup(cmd.Context(), info, dsv.NodeID(list[0]), admin.ID, key, filepath.Clean(out), together)
			if err == nil {
				fmt.Fprintln(a.stdout, path)
			}
			if lacks > 0 {
				a.note("%s lacked %d of its shards: back up one more node than it takes, or this one again when dsvctl status shows no holes", list[0], lacks)
			}
			return err
		},
	}
	a.adminFlag(c)
	c.Flags().StringVar(&cluster, "cluster", "", "file people/cluster.yaml of dsvctl init")
	c.Flags().StringVar(&out, "out", "", "directory for the backup")
	c.Flags().BoolVar(&together, "together", false, "allow backups of so many nodes in one directory that they open every secret")
	c.AddCommand(&cobra.Command{
		Use: "verify FILE", Short: "Read a whole backup and find any damage", Args: args(1, 1),
		RunE: func(_ *cobra.Command, list []string) error {
			text, err := setup.VerifyBackup(list[0])
			if err == nil {
				fmt.Fprintln(a.stdout, text)
			}
			return err
		},
	})
	return c
}
