package gossip

// memberLifeCycle is a bit in the first byte of [cluster.Member].Meta: the programs on that host read drained_members, and the node
// supports [cluster.Node.Forget].
//
// Remnant of 0.10: while a live node lacks this bit, it stores drains by address, and refuses to forget members.
const memberLifeCycle = 1 << 0
