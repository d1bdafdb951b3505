package apiserver

// Running is used by the tests of packages that import this one.
var Running = running

// Table returns the routes of a server.
var Table = (*Server).table
