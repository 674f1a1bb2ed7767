// Package windows runs dsvctl.exe and the Go client under Wine, against a cluster on Linux: make test-windows.
//
// Wine has its own cmd.exe and console, and maps access control lists to the modes of Unix. So these tests prove that
// the right calls are made, and not how a real Windows answers them.
package windows
