package runcmd

const maskUsage = "replace the secrets in the program's output by ***"

const maskHelp = `With --mask, dsvctl stays as the parent, and replaces the secrets in the output
by ***, in all forms that dsvctl scan finds. Values under 6 bytes are not
masked, nor is a value whose secret has the label not-secret=VALUE; dsvctl lists
those secrets. The program's output is no longer a terminal, so it may be
buffered or lose its colors. One second after the program exits, its children
can no longer write to that output. This guards against accidents: a program
that wants to show a value still can.`
