package main

import (
	"context"

	"github.com/dsvault/dsv/tests/kit/kafka"
	"github.com/dsvault/dsv/tests/kit/netns"
)

// isolatedVar is set for a drill that has a network namespace of its own. Its value is the folder of the programs.
const isolatedVar = "DSV_DRILL_ISOLATED"

// withNamespaces are the drills that use netns.Zones.
var withNamespaces = []string{"zone", "failover"}

// playIsolated plays a drill in a process that cannot reach the network of this machine.
func playIsolated(ctx context.Context, bin, name string) error {
	if err := kafka.Fetch(ctx); err != nil {
		return err
	}
	return netns.RunSelf(ctx, isolatedVar+"="+bin, "-layouts", *layoutNames, "-faults", *faultNames, "-soak", soak.String(), name)
}
