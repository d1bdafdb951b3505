// Package web serves the HTTP addresses of a daemon: metrics for Prometheus, a status page with live updates, and changes by authenticated
// users.
//
// It is independent of directors and distributors. Its data are the responses of the daemon's own API, which it requests through an
// [http.Handler]; the files in the directory static display them.
package web
