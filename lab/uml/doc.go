// Package uml runs a command in a user-mode Linux kernel with IPVS. This provides a complete, separate network stack in an ordinary process
// without root, which disappears when the command ends.
//
// The host side ([Run]) boots the kernel from Debian's package user-mode-linux. The guest side ([Init]) is the same program as PID 1: it
// mounts a writable layer in memory over the host's read-only files and the usual file systems, handles the kernel's module requests, runs
// the command, reaps orphans and powers off. It also provides a clock that needs no system calls. On the host, only the shared directory
// and a temporary control directory, DIR, are written.
//
//	host                              guest
//	Run: writes DIR/job.json     -->  Init: reads it, starts the command
//	     boots linux.uml              console = standard input and output of the host process
//	     reads DIR/exit.json     <--  writes the exit status there, powers off
package uml
