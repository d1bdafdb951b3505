// Package nginx translates the configuration of nginx into a distributor's.
//
// It follows a request through the phases of nginx: server, rewrite, location, access and content. Each way ends in a [leaf], which
// records the directives that it translates. Any other directive that applies to the leaf closes it, unless directives.go lists it.
package nginx
