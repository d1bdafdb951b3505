// Package api is the typed client of the daemons, with the JSON values that are not part of package admin. The server is package routes.
package api
