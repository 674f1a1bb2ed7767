// Package v1 is DSV's native HTTP protocol: the routes (table.go), their handlers, and the OpenAPI document. Package
// api runs them. This package validates what is about HTTP and JSON: names, headers, types and sizes. The gateway
// validates the operations themselves. Start with table.go, and then follow a write in write.go or a read in read.go.
//
// # Names
//
// A namespace is one element of the path, with "/" written as %2F. It may instead be sent in the header
// X-DSV-Namespace; the element is then "-" or the same namespace.
//
// # Bodies
//
// A value is a JSON object with "value" (strict base64) or "text" (UTF-8), or the raw body with
// application/octet-stream. JSON is read strictly: an unknown or repeated field, a wrong type, trailing data
// and ill-formed UTF-8 are a 400 that names the field. A JSON body may have three times the bytes of the
// largest value, plus 64 KiB. Unknown query parameters are refused as well.
//
// # Responses
//
// Responses are JSON, with times in RFC 3339 (UTC, microseconds) or null. Errors are application/problem+json (RFC
// 9457): see [dsv.Problem]. DSV-Position is the partition and log offset that a response reflects. DSV-Lag is how many
// milliseconds the node was behind, for a local read. With HEAD, raw values and 204, headers carry what a JSON body
// would: DSV-Version, DSV-Valid-From, DSV-Valid-To, DSV-Requested-At, DSV-Author, DSV-Padded-Size, DSV-State,
// DSV-Not-Final and DSV-Operation.
package v1
