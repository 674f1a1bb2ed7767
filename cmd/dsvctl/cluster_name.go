package main

import "strings"

// clusterName names the cluster that the command speaks to, for a person who is about to confirm something.
// It fits into a sentence, as in "Delete 3 secrets of " + a.clusterName() + "?".
func (a *app) clusterName() string {
	return "the cluster at " + strings.Join(a.set.Addr, ", ")
}
