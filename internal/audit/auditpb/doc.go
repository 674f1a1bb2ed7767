// Package auditpb has the records of the audit log and the questions about them, in audit.proto. `make generate` makes
// their Go code.
package auditpb
