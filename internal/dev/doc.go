// Package dev runs a whole cluster in one process, for `dsvnode dev` and for tests. Start
// with Start. The five nodes, three keepers and the broker are the same code that runs as processes
// of their own in production, with TLS on loopback and stores on disk.
//
// One thing is less secure: the keepers' shares lie on disk, in the folder
// insecure-dev-keepers, so that the cluster can be started again. With Options.Memory no
// file is written at all.
package dev
