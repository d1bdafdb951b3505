// Package process has what every daemon needs as a process: the log, the lock, signals, the watch on the configuration file, and
// notifications to systemd.
package process
