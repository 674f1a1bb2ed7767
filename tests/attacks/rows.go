package main

import "context"

// row is one of the table in docs/THREATS.md.
type row struct {
	has   string // as that table says it
	taken string // what of the cluster's directory it is, as patterns
	tries []try
}

// try is one attack.
type try struct {
	what string
	do   func(context.Context, *thief) (string, error)
	// more is what it takes to succeed. It is shown first that it does. Empty: the table says that
	// the attack succeeds.
	more string
}

// memory is the folder where two of the keepers write what they have in memory.
const memory = "memory"

const (
	steals = "steal the secret"
	three  = "nodes/n1 nodes/n2 nodes/n3"
)

var rows = []row{
	{"the disk or a backup of one node", "nodes/n1/data", []try{
		{"open it", unlock, "nodes/n1/*.*"},
	}},
	{"the disks of all nodes, no root key and too few people's keys", "nodes/*/data people/person-1.key", []try{
		{steals, steal, "people/person-2.key"},
	}},
	{"one node as it runs (memory and disk)", "nodes/n1 least.token", []try{
		{steals, steal, "token"},
		{"destroy one", destroy, "nodes/n2 nodes/n3 nodes/n4"},
		{"make a token", grant, "admin.token"},
	}},
	{"the certificate and key of one node, until 90 days after its end or until the authority is changed, and reach to its keepers",
		"nodes/n1/ca.crt nodes/n1/tls.* nodes/n1/data nodes/n2/data nodes/n3/data", []try{
			{"open the disk of that node", unlock, ""},
			{steals, steal, "nodes/n2/*.* nodes/n3/*.*"},
		}},
	{"two nodes as they run", "nodes/n1 nodes/n2", []try{
		{steals, steal, "nodes/n3"},
		{"destroy one", destroy, "nodes/n3 nodes/n4"},
	}},
	{"three nodes as they run", three, []try{
		{steals, steal, ""},
		{"destroy one", destroy, "nodes/n4"},
	}},
	{"one keeper", "keepers/k1 nodes/*/data", []try{
		{steals, steal, "keepers/k2"},
	}},
	{"the disks of a threshold of keepers", "keepers/*/*.* nodes/*/data", []try{
		{steals, steal, "keepers/*/" + memory},
	}},
	{"a threshold of keepers and a node's disk", "keepers/k1 keepers/k2 nodes/n1/data", []try{
		{"open the disk", unlock, ""},
		{steals, steal, "nodes/n2/data nodes/n3/data"},
	}},
	{"the key file of one of the people", "people/person-1.key nodes/*/data", []try{
		{steals, steal, "people/person-3.key"},
	}},
	{"the key files of as many people as are needed, and a node's disk or backup", "people/person-1.key people/person-2.key nodes/n1/data", []try{
		{"open the disk", unlock, ""},
		{steals, steal, "nodes/n2/data nodes/n3/data"},
	}},
	{"the Kafka brokers and their disks", "operator", []try{
		{"find a name in the log", names, "keys/log.key"},
		{"make a token", grant, "keys/log.key admin.token"},
	}},
	{"the network", "", []try{
		{"get a root key from the keepers", rootKey, "ca"},
	}},
	{"the log key", "keys/log.key operator", []try{
		{"find a name in the log", names, ""},
		{"make a token", grant, "admin.token"},
		{"destroy a secret", destroy, three + " nodes/n4"},
	}},
	{"the gossip key", "keys/gossip.key", []try{
		{"speak for a node that is off", lie, "keys/log.key"},
	}},
	{"reach to any port of a node, without a key or token", "", []try{
		{"read the secret", read, "token"},
		{"be let in by other nodes", enter, "nodes/n1"},
	}},
	{"a token", "least.token", []try{
		{"read the secret of others", read, "token"},
		{"see the cluster", look, "token"},
	}},
	{"an administrator's token (`admin.token`), which signs changes and is never sent", "admin.token", []try{
		{"read the secret with it", read, "token"},
		{"make a token", grant, ""},
	}},
	{"one of the operator's keys", "operator-1.key", []try{
		{"make a token", grant, ""},
	}},
	{"the right to write one secret", "writer.token", []try{
		{"send a program elsewhere that has it in a URL", mislead, "template"},
		{"read the secret", read, "token"},
	}},
	{"`ca.key`", "ca", []try{
		{"get a root key from the keepers", rootKey, ""},
		{"be let in by other nodes", enter, "nodes/n1"},
		{"be believed by log rebuild", pose, "nodes/n1/member.key"},
	}},
	{"the directory that `dsvctl init` made", "*", []try{
		{steals, steal, ""},
	}},
	// The last one: it costs the cluster a node.
	{"the configuration folder of one node", "nodes/n1/*.*", []try{
		{"be let in by other nodes", enter, "nodes/n1/data"},
		{"make a token", grant, "admin.token"},
		{"take the place of another node", depose, "nodes/n5/member.key"},
	}},
}
