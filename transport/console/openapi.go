package console

import _ "embed"

// OpenAPI is the OpenAPI 3 description of a node's HTTP port. TestOpenAPIIsCurrent derives it from the routes and their
// types, and fails if the file is stale. It is not derived at run time, because the library would cost each node
// memory and start-up time for a text that never changes.
//
//go:generate go test -run TestOpenAPIIsCurrent -update
//go:embed openapi.json
var OpenAPI string
