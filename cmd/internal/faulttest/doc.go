// Package faulttest tests the built programs on a real kernel, under seeded random faults.
//
// Each round starts with a healthy cluster, injects faults while clients read and change the specification, and repairs them. The test
// then checks from outside that:
//
//   - no ARP request for a VIP had two replies;
//   - the cluster serves and accepts changes again, without an operator;
//   - all directors have the same specification, and their kernels have the same table;
//   - a source that a program has written meanwhile has lost no acknowledged change, and is the same on all directors;
//   - reads and changes are linearizable, given the outcomes that commands and the API have reported.
//
// A seed determines the cluster and the faults, but not their timing relative to the daemons. To repeat one, after make:
//
//	go test -v -tags kernel -exec "$PWD/build/drover lab exec --" ./cmd/internal/faulttest -args -seed 7 -rounds 20
//
// All hosts share one kernel and its clock. A reboot therefore empties /run and changes the boot ID, but does not reset CLOCK_BOOTTIME.
package faulttest
