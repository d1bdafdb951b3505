// Package loadweights converts the loads of real servers to factors for their weights, so that servers with a higher load receive fewer new
// connections. It is pure: loads, their ages and the elapsed time are arguments.
//
// # Loads
//
// A load is a number of at least 0, where 1 means fully used. Only the ratio between servers matters, so any measure that increases with the
// number of connections can be used.
//
// # The control law
//
// With u the smoothed load of a server, ū the mean load of its pool, weighted by share, and f the factor, each step of dt changes
//
//	ln f  by  -k·dt·c·(u-ū)/max(ū, floor),  at most by Down·dt down and by Up·dt up,
//
// Then the factors are limited and normalised to a constant sum of weights. This is an integrator whose input is delayed by the smoothing
// and by the transport of reports. k is a quarter of the inverse of this delay, so that a loop of one integrator and one lag does not
// overshoot. A scheduler that counts ended connections has the opposite effect: a server whose weight decreases receives almost no
// connections until they are forgotten. For these schedulers, k is at most twice the inverse of that memory, and changes are equally slow.
// If the load grows faster than the share of a server, as queues do near their limit, even this is too fast. So when a factor changes
// direction after a large movement, the caution c of the server is halved, and recovers slowly.
//
// A factor does not change within the dead band, until its deviation leaves it again. It takes effect only when it differs by more than rest
// from the effective one. Both prevent noise in the kernel's table.
//
// # Servers without a load
//
// The factor of a server whose load is no longer reported, or that receives no connections, returns to 1 as fast as Up and Down allow, and
// the others share the remainder according to their factors. The same applies to all servers of a pool with fewer than two known loads. A
// server whose load is not meaningful yet keeps its factor.
package loadweights
