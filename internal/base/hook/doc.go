// Package hook has the named places at which tests attach to the product: fail points, observers and overrides.
//
// Observers see keys and values, so no release may have them. Only a build with the tag "hooks" does. In any other
// build, Enabled is a false constant, so each function here does nothing, and the compiler removes its calls.
// An argument that takes work to compute must be guarded with Enabled.
//
// This package cannot import the packages that call it, so arguments of their types are passed as any.
package hook
