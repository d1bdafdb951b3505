// Package listening detects on a real server whether its services are available, by checking for sockets that listen on the VIPs. This is
// cheap enough for ten checks per second, so the end of a service is detected before the next health check over the network.
//
// Only the loss of a listener is reported. A service for which no listener has been seen may be behind a NAT rule, or may not use kernel
// sockets; the health checks of the directors cover it.
package listening
