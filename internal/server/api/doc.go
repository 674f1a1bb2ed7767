// Package api is the HTTPS listener of a node, and the pipeline that every request passes. It knows no wire
// format: a [Protocol] brings the routes, finds the token and the names in a request, and writes errors.
// Package api/v1 is the native protocol. Neither package knows a store, a shard or a keeper: all work is
// asked of the parts of a [Gateway].
//
// # The pipeline
//
// Every handler stands in a protocol's table of routes, with its [Guard]. A request passes these steps in
// this order (pipeline.go):
//
//  1. the seal (503);
//  2. authentication (401);
//  3. the caller's quota of requests in flight (429);
//  4. the names in the request (400);
//  5. the caller's rights for the route's verbs (403);
//  6. the handler, which reads the query and the headers, then the body, and only then asks the gateway.
//
// So no body is read and nothing is looked up for a caller who may not have it, and a refusal is the same
// whatever exists. Public routes, such as the probes, skip steps 1 to 5.
//
// # Limits
//
// The cost of a request falls on its sender. A caller can hold at most as many requests, and bytes of bodies
// and values, as it leaves to all others (quota.go). Connections on which no authenticated request runs are
// bounded in number and in rate, and the host that has the most of them loses its oldest (conn.go).
package api
