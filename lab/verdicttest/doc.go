// Package verdicttest compares the verdict of both directors with what real clients get, during faults and harmless events in a random
// order. It runs the programs in a kernel of its own, with make soak-verdict.
//
// What the clients got decides which verdict is right: critical if nearly all fail, not healthy if some do, and healthy throughout a
// harmless event. Each fault is also injected at night, if echoes can find it: clients then only confirm it afterwards.
//
// In the same way, it compares what drover apply --verify decides about random edits with what clients get.
package verdicttest
