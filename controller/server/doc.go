// Package server runs a director: it connects the controller, the cluster member, the pager and the API.
package server
