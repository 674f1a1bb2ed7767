// Package clustercmd implements the commands that operators and key custodians run on a cluster, from dsvctl init to
// dsvctl restore. Most of them work in the cluster directory, which --dir names, and some reach the machines through
// SSH. Each command has its flags, questions and output here, and its procedure in a package of internal/operator.
package clustercmd
