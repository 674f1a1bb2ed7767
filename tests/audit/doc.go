// Package audit proves the promises of the audit log on real processes, and measures what it costs a read.
package audit
