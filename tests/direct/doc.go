// Package direct tests the end-to-end client against honest members: it answers as a gateway does, does
// without a member that hangs, and says what is wrong.
package direct
