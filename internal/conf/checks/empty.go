package checks

import "slices"

// matchesNothing is an expression that no reply matches. The status quotes it as the reason why a server is out.
const matchesNothing = `nothing, because the expectation of this check is empty [^\s\S]`

// rejectEmpty reports the keys that a check would skip because they are empty. The check keeps working without them, because failing would
// take all servers out. One that selects a role passes on no server instead, because it would otherwise send writes to replicas.
func (c *reader) rejectEmpty() {
	c.r.RejectEmpty(c.raw.Empty, "status", "send", "server_name", "ca", "cert", "key")
	skipped := c.r.RejectEmpty(c.raw.Empty, "body", "expect", "steps")
	for i := range c.raw.Steps.V {
		step := &c.raw.Steps.V[i].V
		c.r.RejectEmpty(step.Empty, "send")
		skipped = c.r.RejectEmpty(step.Empty, "expect") || skipped
	}
	if !skipped || !c.out.SelectsRole {
		return
	}
	switch o := &c.out; {
	case slices.Contains(requesting, o.Kind):
		o.HTTP.Body = matchesNothing
	case c.isDatagram():
		o.Expect = matchesNothing
	case slices.Contains(exchanging, o.Kind):
		steps := o.Steps.List()
		if len(steps) == 0 {
			steps = []Step{{}}
		}
		steps[len(steps)-1].Expect = matchesNothing
		o.Steps = StepsOf(steps...)
	}
}
