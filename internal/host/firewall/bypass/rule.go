package bypass

import (
	"fmt"
	"slices"
	"sort"

	"golang.org/x/sys/unix"
)

// rule is a rule of nftables, reduced to what this package needs.
type rule struct {
	handle   uint64
	position int // in its chain, from 1
	steps    []step
}

// step evaluates one expression for a flow.
type step func(*evaluation)

// verdict ends a rule.
type verdict struct {
	code  int32  // NF_ACCEPT, NF_DROP, or one of NFT_JUMP, NFT_GOTO, NFT_RETURN and NFT_CONTINUE
	chain string // of a jump or goto
}

const nfDrop, nfAccept = 0, 1

// answer is whether the packets of a [Flow] meet a condition.
type answer uint8

const (
	never answer = iota
	sometimes
	always
)

func (a answer) negated(negate bool) answer {
	if negate {
		return always - a
	}
	return a
}

// evaluation is the effect of one rule on a flow.
type evaluation struct {
	flow Flow
	sets map[string]*set // of the rule's table

	match    answer
	verdicts []verdict // those that the packets can get
	// byClient is set if the match depends on something that no Flow determines, such as the address of the client.
	byClient bool

	// The following describe the first part of the rule that needs each packet, by what is lost with a sample.
	condition string // the rule's result
	limit     string // this rule's results, also for other packets
	state     string // anything

	logs, counts, acts bool
}

func (r *rule) evaluate(f Flow, sets map[string]*set) evaluation {
	e := evaluation{flow: f, sets: sets, match: always}
	for _, s := range r.steps {
		s(&e)
		if e.match == never {
			break
		}
	}
	return e
}

// require applies a condition on a value.
func (e *evaluation) require(v value, a answer) {
	e.match = min(e.match, a)
	if a == sometimes {
		e.byClient = e.byClient || v.spans == nil
		e.use(v)
	}
}

// use records that the rule's effect depends on a value.
func (e *evaluation) use(v value) {
	if v.varies {
		e.condition = "a condition on single packets"
	}
}

// obstacle describes the part of the rule that needs each packet; "" if there is none. decides is set if a verdict of the rule can change
// the fate of a packet.
func (e *evaluation) obstacle(decides bool) string {
	idle := !decides && !e.acts
	switch logs := e.logs || len(e.verdicts) > 0; {
	case e.state != "":
		return e.state
	case idle && logs:
		return ""
	case e.limit != "":
		return e.limit
	case e.match == never && !e.acts && len(e.verdicts) == 0: // otherwise the rule has had an effect before that condition
		return ""
	case idle && e.counts:
		return "only a counter"
	}
	return e.condition
}

// isBan reports whether a rule in a table of a family at most drops the flows of some clients, and whether it can match any. Only the
// latter can change a result; see [chain].
func (r *rule) isBan(family uint8) (ban, matches bool) {
	for _, f := range allFlows {
		if !applies(family, f) {
			continue
		}
		e := r.evaluate(f, nil)
		drops := e.byClient && slices.Equal(e.verdicts, []verdict{{code: nfDrop}})
		hasEffect := e.match != never || e.acts
		if e.obstacle(true) != "" || (hasEffect && !drops) {
			return false, false
		}
		matches = matches || e.match != never
	}
	return true, matches
}

// within reports whether a value is in one of the spans, which are sorted and disjoint.
func (v value) within(list []span) answer {
	if v.spans == nil {
		return sometimes
	}
	lowest, highest := always, never
	for _, s := range v.spans {
		a := s.within(list)
		lowest, highest = min(lowest, a), max(highest, a)
	}
	if lowest != highest {
		return sometimes
	}
	return lowest
}

func (s span) within(list []span) answer {
	if len(list) > 0 && len(list[0].first) != len(s.first) {
		return sometimes
	}
	i := sort.Search(len(list), func(i int) bool { return list[i].last >= s.first })
	switch {
	case i == len(list) || list[i].first > s.last:
		return never
	case list[i].first <= s.first && s.last <= list[i].last:
		return always
	}
	return sometimes
}

// compare returns the step for a condition that a field is in one of the spans.
func compare(of field, negate bool, list ...span) step {
	return func(e *evaluation) {
		v := of(e.flow)
		if v.notLoopback != "" && !negate && isLoopback(v, list) {
			e.match = never
			return
		}
		e.require(v, v.within(list).negated(negate))
	}
}

// isLoopback reports whether list only has the loopback interface. A name can be padded with zeros.
func isLoopback(v value, list []span) bool {
	if len(list) != 1 || list[0].first != list[0].last {
		return false
	}
	return len(list[0].first) >= len(v.notLoopback) && list[0].first[:len(v.notLoopback)] == v.notLoopback
}

// dependsOn returns the step for a condition whose result is unknown.
func dependsOn(of field) step { return func(e *evaluation) { e.require(of(e.flow), sometimes) } }

// keepsState returns the step for an expression whose effect on single packets is unknown.
func keepsState(name string) step {
	return func(e *evaluation) {
		e.match = sometimes
		e.verdicts = append(e.verdicts, verdict{code: nfAccept}) // as a queue or an unknown target may
		if e.state == "" {
			e.state = name
		}
	}
}

func limits(e *evaluation) { e.match, e.limit = sometimes, "a limit" }
func logs(e *evaluation)   { e.logs = true }
func counts(e *evaluation) { e.counts = true }

// acts returns the step for a statement that has the same effect on packets with the same inputs, such as setting a mark.
func acts(inputs ...field) step {
	return func(e *evaluation) {
		e.acts = true
		for _, of := range inputs {
			e.use(of(e.flow))
		}
	}
}

// translates is the step for NAT, which may end the chain.
func translates(e *evaluation) {
	e.match, e.acts = sometimes, true
	e.verdicts = append(e.verdicts, verdict{code: nfAccept})
}

// decides returns the step for a verdict. NF_QUEUE, for example, can also be one.
func decides(v verdict) step {
	if v.code > nfAccept || v.code == unix.NFT_BREAK {
		return keepsState("an unknown verdict")
	}
	return func(e *evaluation) {
		if v.code != unix.NFT_CONTINUE {
			e.verdicts = append(e.verdicts, v)
		}
	}
}

// name returns the rule as its tool identifies it.
func (r *rule) name(c *chain) string {
	if tool := c.table.iptables(); tool != "" {
		return fmt.Sprintf("rule %d of chain %s in table %s of %s", r.position, c.name, c.table.name, tool)
	}
	return fmt.Sprintf("the rule with handle %d in chain %s of table %s", r.handle, c.name, c.table.tableName)
}
