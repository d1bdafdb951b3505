// Package api is what operators and daemons agree on. It has the /v1 routes as typed values (operations.go), the JSON values that only
// directors, agents or distributors return, and the [Client] with which commands call them. The values that package client needs too are in
// internal/admin.
//
// The packages below it are shared by several programs, and import no daemon:
//
//	spec, agentconf, sysctls           the specification, the agent's file, and the kernel settings that they need
//	routes, apisocket, web             the servers: a table of routes, the Unix socket, the web page
//	directorstatus, healthcheck        the state of a director's kernel; probes and their results
//	verdict, drains, doctor            whether clients are served; how servers are drained; what is wrong with a host
package api
