// Package spec has the desired state of a director as validated values: virtual IPs, services and their real servers. It reads them from
// YAML and rejects values that the kernel would silently ignore or change (for example a different port with direct routing, or a weight
// that is too large). It has no side effects.
package spec
