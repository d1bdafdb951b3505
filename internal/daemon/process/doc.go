// Package process has the common process functions of Drover's daemons, which their packages should not depend on: the log, the
// lock, the watch on the configuration file, notifications to systemd, and the status socket. The main package of each
// daemon connects its parts.
package process
