// Package keepalived reads the configuration of keepalived as a specification.
//
// Each line passes through three stages: [reader] removes comments, follows includes, selects the lines for this host, substitutes
// parameters, and repeats sequences; builder combines the lines into directives with blocks; converter turns these into virtual IPs,
// services and checks, and marks each directive with its outcome. Directives without a mark are reported as not translated, so nothing is
// dropped silently.
package keepalived
