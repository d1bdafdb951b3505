// Package haproxy translates the configuration of HAProxy into a distributor's.
//
// Rules are evaluated in the order of HAProxy, and one that is not translated closes the requests that meet its condition. Any other
// line of a section that is neither translated nor listed in keywords.go closes the whole section.
package haproxy
