// Package healthcheck has the values of health checks that directors and distributors share: what a probe gets and returns, and the reports
// for users and for other nodes. Package probe runs the probes. Each daemon decides for itself what their results mean for its traffic.
package healthcheck
