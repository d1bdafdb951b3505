// Package comparison has the tests that run generated configurations through nginx or HAProxy, and through their translation.
//
//	go test ./cli/importer/comparison -args -configurations 1000 -seed 1
package comparison
