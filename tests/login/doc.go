// Package login tests logins, passes and revocations on clusters of package core, under simulated time.
package login
