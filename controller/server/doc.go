// Package server runs a director: it connects the controller, the cluster member, the pager and the API.
//
// wiring.go builds the parts, each from those before it. order.go lists the order in which they start and stop, and stages.go runs that
// list.
package server
