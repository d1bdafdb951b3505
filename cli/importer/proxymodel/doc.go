// Package proxymodel builds a distributor's configuration from the rules of other proxies.
//
// An importer evaluates its source as a decision tree. [Branch] flattens the tree into [Rules], in which the first match applies. A
// condition that routes cannot express has a lower and an upper bound ([Cond]), and the requests between the two are closed with 501.
// [Site.Resolve] removes unreachable rules and closes whatever a distributor would reject, and [Site.Document] writes the text.
package proxymodel
