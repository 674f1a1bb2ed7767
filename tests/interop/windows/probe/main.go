// Command probe is the program that the tests of Windows start with dsvctl. Its first argument says what it does.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

func main() {
	args := os.Args[2:]
	switch os.Args[1] {
	case "args":
		fmt.Printf("%q\n", args)
	case "env":
		for _, name := range args {
			fmt.Printf("%s=%q\n", name, os.Getenv(name))
		}
	case "exit":
		os.Exit(must(strconv.Atoi(args[0])))
	case "status": // Wine passes only the lowest byte of an exit code on to Linux.
		cmd := exec.Command(args[0], args[1:]...)
		_ = cmd.Run()
		fmt.Println(cmd.ProcessState.ExitCode())
	case "file":
		fmt.Printf("%s\n", must(os.ReadFile(os.Getenv(args[0]))))
	case "edit":
		must(0, os.WriteFile(args[1], []byte(args[0]+"\r\n"), 0o600))
	case "serve":
		serve()
	case "get":
		vault := must(client.FromEnv())
		found := must(vault.Get(context.Background(), must(dsv.ParsePath(args[0], args[1])), nil))
		fmt.Printf("%s\n", found.Value.Reveal())
	}
}

// serve holds a port until Ctrl-C, and takes some time to end, as a server does.
func serve() {
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	fmt.Printf("serving:%s@%s;\n", os.Getenv("PW"), listener.Addr())
	<-interrupted
	time.Sleep(300 * time.Millisecond)
	_ = listener.Close()
	os.Exit(42)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
