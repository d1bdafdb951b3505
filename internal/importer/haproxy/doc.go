// Package haproxy translates the configuration of HAProxy into a distributor's.
package haproxy
