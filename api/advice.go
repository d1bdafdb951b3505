package api

// SeeChecks is the [Reason].Change of a real server whose checks fail.
const SeeChecks = "drover checks shows the probes"
