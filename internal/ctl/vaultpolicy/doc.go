// Package vaultpolicy turns the policies and login roles of Vault into an access file that grants no more than they do,
// except for the excesses that it reports.
//
// [ReadFiles] or [ReadServer] gives a [Source], and [Translate] makes the file and a [Report] of it. In Vault, only the
// matching path of highest priority counts, whereas DSV's rules add up. So for each operation, each path that allows it
// becomes a rule, whose exceptions are the paths of higher priority that do not.
package vaultpolicy
