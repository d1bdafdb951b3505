package balance

import "time"

// The budget for retries is counted in requests. Only retries that fail use it up, so that a pool whose servers all fail gets a tenth more
// requests, while one bad server among good ones costs nothing.
const (
	retryCost      = 10
	minRetryCredit = -20 * retryCost
	maxRetryCredit = 80 * retryCost
)

// CountRetriable adds a request to the budget of [Pool.PickRetry].
func (p *Pool) CountRetriable() { p.addRetryCredit(1) }

// RetrySucceeded returns the cost of a retry to the budget.
func (p *Pool) RetrySucceeded() { p.addRetryCredit(retryCost) }

func (p *Pool) addRetryCredit(n int64) {
	if p.retryCredit.Load() < maxRetryCredit {
		p.retryCredit.Add(n)
	}
}

// PickRetry selects another server for a request that the server failed has received, and counts it as active until Done. It returns -1 if
// requests are waiting, the budget is used up, or no healthy server is free.
func (p *Pool) PickRetry(now time.Duration, random uint64, failed int) int {
	if p.Waiting() > 0 || p.retryCredit.Load()-retryCost < minRetryCredit {
		return -1
	}
	u := p.search(now, proven, false, []int{failed})
	if len(u.servers) == 0 {
		u = p.search(now, proven, true, []int{failed})
	}
	i := u.first(random, -1, func(i int) bool { return !p.servers[i].failing.Load() && p.takeOver(u, i, now) })
	if i < 0 {
		i = u.first(random, -1, p.count)
	}
	if i >= 0 {
		p.retryCredit.Add(-retryCost)
	}
	return i
}
