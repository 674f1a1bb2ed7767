// Command leader prints the id of the broker that leads the first partition of the log.
//
//	leader [-unclean BROKER] DIRECTORY
//
// With -unclean, it instead asks that broker's controller for an unclean election there, without any check.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func main() {
	unclean := flag.Int("unclean", 0, "the broker to ask for an unclean election")
	flag.Parse()
	directory := crypt.Must(setup.View(flag.Arg(0)))
	kafka := crypt.Must(crypt.Must(directory.KafkaAdmin()).Direct())
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	topic := directory.Topology.Cluster.Name + ".log"

	if *unclean != 0 {
		if err := kafka.ElectUnclean(ctx, int32(*unclean), []commitlog.Partition{{Topic: topic}}); err != nil {
			log.Fatal("no election: ", err)
		}
		return
	}
	for i := range directory.Topology.Log.Brokers {
		survey, _ := kafka.Survey(ctx, int32(i+1)) // Another broker may answer.
		for _, p := range slices.Backward(survey.Partitions) {
			if strings.HasPrefix(p.Topic, topic) && p.Number == 0 && p.Leader > 0 {
				fmt.Println(p.Leader)
				return
			}
		}
	}
	log.Fatal("no broker names a leader")
}
