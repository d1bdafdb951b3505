// Package sysctl applies a program's kernel settings, and restores the earlier values
// when the program ends.
//
// Each setting is a [Row] of a table: key, wanted value, comparison and reason. [Keeper.Apply]
// writes values that differ, [Keeper.Repair] corrects later changes by other programs, and
// [Keeper.Restore] restores the earlier values in reverse order. These are saved in a
// state file before the first one is overwritten. If the process is killed, its
// successor finds them there, and never mistakes the values of its predecessor for the original ones.
//
// Several programs on a host, such as a director and a real-server agent, may share a state file under
// different holder names. A setting that two of them use is restored when the
// last one releases it.
//
// As for all of /proc/sys/net, settings apply to the network namespace of the calling
// thread. Order matters for a few of them: writing net.ipv4.ip_forward resets other
// net.ipv4.conf settings (net/ipv4/devinet.c, inet_forward_change), so it must be the first row.
package sysctl
