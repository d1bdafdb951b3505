// Package importer has what the importers of other load balancers share: reading a source, and the report with the outcome of each
// directive. The packages keepalived, ldirectord and ipvsadm return a [Result], which is a specification with comments. The packages
// nginx and haproxy return the configuration of a distributor, which package site builds.
package importer
