// Package keycloak tests the logins of people with a real Keycloak: browser, device, renewal, logout and the console.
// run.sh installs what it needs. The Go test starts the servers, and logins.mjs has the cases.
package keycloak
