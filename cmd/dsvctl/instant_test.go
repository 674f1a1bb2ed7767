package main

import (
	"io"
	"strings"
	"testing"
)

// Each command that takes the values of an instant warns once if they may still change.
func TestNotFinalIsTold(t *testing.T) {
	getenv := nodeThatSays(t, `{"names":[{"namespace":"a","key":"K"},{"namespace":"a","key":"L"}],"value":"eA==","version":1,"not_final":true}`)
	for _, command := range []string{"get K", "rollback K", "copy a:K b:K", "export -"} {
		said := new(strings.Builder)
		root := newRoot(&app{stdout: io.Discard, stderr: said, getenv: getenv})
		root.SetArgs(strings.Fields("secret " + command + " -n a --at 1h"))
		err := root.ExecuteContext(t.Context())
		if strings.Count(said.String(), notFinal) != 1 {
			t.Errorf("%s: %v, and it says\n%s", command, err, said)
		}
	}
}
