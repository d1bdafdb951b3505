// Package directtest tests return: direct with the real programs, behind two directors and a router. It runs in a kernel of its own, with
// make soak-direct-return.
package directtest
