// Package site builds a distributor's configuration from the rules of other HTTP proxies: nested, negated and combined conditions become a list of
// routes, of which the first match applies. Comments in each part of the configuration state what is approximated or not translated.
package site
