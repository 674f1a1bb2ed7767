// Package fail is what a fail point calls. Only the nodes that tests/faults/failpoints builds have it.
package fail

import (
	"errors"
	"fmt"
	"os"
	"path"
	"time"
)

// Sleep is twice the time that a transaction lives.
const Sleep = 20 * time.Second

// Err is the error of a step that was dropped.
var Err = errors.New("dropped at a fail point")

// File arms a point of the node with this configuration file, for one hit. It holds a name that ends with "/" and the action.
func File(config, point string) string { return config + "." + point }

// Hit does what the point is armed with. It reports whether the step is to be dropped.
func Hit(point string) bool {
	file := File(os.Args[len(os.Args)-1], point)
	name, err := os.ReadFile(file)
	if err != nil || os.Remove(file) != nil { // of two goroutines only one removes it
		return false
	}
	return act(string(name))
}

func act(name string) (drop bool) {
	fmt.Fprintf(os.Stderr, "hit %s\n", name)
	action := path.Base(name)
	switch action {
	case "exit":
		os.Exit(9)
	case "panic":
		panic("at a fail point")
	case "sleep":
		time.Sleep(Sleep)
		fmt.Fprintf(os.Stderr, "woke %s\n", name)
	}
	return action == "drop"
}

// Stages reports whether the rows of a store transaction have that of a staged write.
func Stages(rows map[string][]byte) bool {
	for key, value := range rows {
		if len(key) > 2 && key[:2] == "rx" && value != nil {
			return true
		}
	}
	return false
}
