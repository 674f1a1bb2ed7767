package main

const maskUsage = "replace the secrets in the program's output by ***"

const maskHelp = `With --mask, dsvctl stays as the parent, and replaces the secrets in the output
by ***, in all forms that dsvctl scan finds. It names those under 8 bytes, which
it leaves. The program then has no terminal for its output, so it may buffer it
or drop colors. A second after its end, its children lose that output. This
guards against accidents: a program that wants to show a value still can.`
