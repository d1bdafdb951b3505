package outcome

import "math"

// Share is a number of failures among requests or connections.
type Share struct{ Failed, All int }

// Plus returns the sum of two shares.
func (s Share) Plus(o Share) Share { return Share{s.Failed + o.Failed, s.All + o.All} }

// Minus returns s without its part o.
func (s Share) Minus(o Share) Share { return Share{s.Failed - o.Failed, s.All - o.All} }

// Ratio returns the share from 0 to 1; 0 without requests.
func (s Share) Ratio() float64 { return float64(s.Failed) / float64(max(s.All, 1)) }

// Surprise returns the statistic of the G-test for s, if each request fails with probability p. It is negative if fewer have failed.
// By chance, it exceeds 10 about once in 1,000 times, 17 once in 50,000, and 36 once in a billion.
func (s Share) Surprise(p float64) float64 {
	term := func(n int, p float64) float64 {
		if n == 0 {
			return 0
		}
		return 2 * float64(n) * math.Log(float64(n)/(p*float64(s.All)))
	}
	return math.Copysign(term(s.Failed, p)+term(s.All-s.Failed, 1-p), s.Ratio()-p)
}

// Above is like [Share.Surprise], if requests fail as often as in o.
func (s Share) Above(o Share) float64 {
	p := s.Plus(o).Ratio()
	return s.Surprise(p) - o.Surprise(p)
}
