// Package route finds the first route that matches a request or a connection.
//
// Each event loop has its own Request, fills it with slices of the received header, and calls Table.Match. This neither allocates nor
// locks: a Table is immutable, and a reload creates a new one.
//
// # Hosts
//
// Upper and lower case, the port and one trailing dot are ignored. In an absolute-form target, the host must equal the Host field (RFC
// 9112, section 3.2): otherwise a client could have one of them routed and the other one served.
//
// # Paths
//
// Routes match percent-decoded paths without parameters (";v=1"). Servers interpret empty segments ("//"), dot segments ("/../") and
// encoded slashes ("%2F", "%5C") differently: one serves /static/../admin from /static, another one from /admin. A path with any of these
// is matched once for each possible interpretation, and the request is rejected unless all of them lead to the same route. So clients
// cannot bypass a route by writing a path differently, regardless of the server behind it; and if only one route is possible, such paths
// are accepted. Encoded dot segments, and dot segments combined with any of the others, are always rejected.
//
// # Guards
//
// A request that matches an open route is rejected if its server may take it for one of an earlier, restricted route: because of another
// spelling of the path, such as /Admin, or because the client has avoided the server name or the listener that restricts its host.
package route
