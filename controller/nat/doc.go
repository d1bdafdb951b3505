// Package nat decides which forwarding a director enables for the replies of real servers with masquerading.
//
// By default, only the interfaces towards these servers forward ([Settings]). A gateway also enables forwarding for the whole host, so that
// its servers reach other networks. A director is a gateway if its file says so, or if it has served NAT with a release up to 0.10, which
// always did that, until its file states a choice ([Host]). Nothing is ever turned off; see [sysctls.IsLasting].
package nat
