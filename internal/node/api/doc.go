// Package api is the HTTPS listener of a node, and the pipeline that every request passes. It knows no wire format: a
// [Protocol] supplies the routes, finds the token and the secret's path in a request, and writes errors. Package api/v1
// is the native protocol, api/vault is Vault's, api/e2e serves end-to-end clients, and api/ui the web console. None
// of them touches a store, a shard or a keeper: handlers call the parts of a [Gateway], which do the work.
//
// An ordinary client sends its token and its values to one node. An end-to-end client splits and combines values
// itself, and connects to each holder.
//
// Start with pipeline.go, and then read the routes in v1/table.go.
//
// # The pipeline
//
// Every handler is listed in a protocol's table of routes, with a [Guard] that says who may call it. A request passes
// these steps in this order:
//
//  1. the check that the node is unsealed (503);
//  2. authentication (401);
//  3. the caller's quota of requests in flight (429);
//  4. parsing the namespace and the key (400);
//  5. authorization for the route's verbs (403);
//  6. the handler, which reads the query and the headers, then the body, and only then calls the gateway.
//
// So no body is read and nothing is looked up for an unauthorized caller, and a refusal does not reveal whether a
// secret exists. Public routes, such as the probes, skip steps 1 to 5.
//
// # Limits
//
// No caller can starve the others. A caller may use at most as many requests, and bytes of bodies and values, as it
// leaves free for all others (quota.go). Connections on which no authenticated request runs are limited in number and
// in rate. When there are too many, the host that has the most of them loses its oldest (conn.go).
package api
