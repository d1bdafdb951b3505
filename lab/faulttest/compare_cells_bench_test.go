//go:build kernel && bench

package faulttest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

var allLengths = flag.Bool("all-lengths", false, "play every length and side of the cells that need a whole site")

// forGood is the length of a fault that is never repaired.
const forGood time.Duration = -1

var lengths = []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second, 15 * time.Second, 30 * time.Second, forGood}

const (
	// longFault is how long a fault lasts in a sequence, and at least if it is never repaired.
	longFault = 35 * time.Second
	// Clients continue for some time after the last step. TCP retransmits after 13, 26 and 52 s, and a pager can take 25 s.
	shortestRecovery = 12 * time.Second
	longestRecovery  = 25 * time.Second
)

// cell is an event on a site.
type cell struct {
	name     string
	site     *comparedSite
	servers  int // in its pool
	steps    []step
	routine  bool
	worsens  bool // its last step is a larger loss than the first, which remains
	upgraded bool // if it is only played on one side, the site has the previous files
}

// step is a disturbance of some servers, given by their index, or of the site.
type step struct {
	*disturbance
	victims    []int
	at, length time.Duration
}

func (c *cell) String() string { return c.name + "@" + c.site.name }

func (c *cell) has(sc scope) bool {
	return slices.ContainsFunc(c.steps, func(s step) bool { return s.scope == sc })
}

func (c *cell) uses(d *disturbance) bool {
	return slices.ContainsFunc(c.steps, func(s step) bool { return s.disturbance == d })
}

// mustPage reports whether a step of the cell needs a page of its own.
func (c *cell) mustPage(i int) bool {
	lasts := c.steps[i].length == forGood || c.steps[i].length >= pagedOutage
	isLargerLoss := i == 0 || (c.worsens && i == len(c.steps)-1)
	return !c.routine && lasts && isLargerLoss
}

// needsWholeSite reports whether other cells would be disturbed in the same run, or could be mistaken for this one by the pager.
func (c *cell) needsWholeSite() bool {
	needsPager := c.site.paged && (len(c.steps) > 1 || c.isLastingOutage())
	failsSharedHost := c.has(hostScope) && !c.site.hasExtraHosts()
	movesVIP := c.has(siteScope) || floats(c.site.kind)
	return movesVIP || failsSharedHost || needsPager
}

// isLastingOutage reports whether all servers fail for good.
func (c *cell) isLastingOutage() bool {
	first := c.steps[0]
	return first.length == forGood && len(first.victims) == c.servers
}

// duration returns the time from the first step to the end of the clients, if no step takes time itself.
func (c *cell) duration() (d time.Duration) {
	for _, s := range c.steps {
		if s.length == forGood {
			s.length = longFault
		}
		d = max(d, s.at+s.length)
	}
	if c.routine {
		return d + longestRecovery
	}
	return d + min(shortestRecovery+d, longestRecovery)
}

// victims are servers of a pool. The last server of a site is no director, unless all are.
type victims struct {
	name    string
	servers int
	indices []int
}

var (
	oneOfThree = victims{"one-of-3", 3, []int{2}}
	allOfThree = victims{"all-of-3", 3, []int{0, 1, 2}}
	onlyServer = victims{"only-server", 1, []int{0}}
	activeHost = victims{"active", 2, []int{activeServer}}
	bothHosts  = victims{"both", 2, []int{0, 1}}
)

// activeServer is the index of the server on the active director, if directors are servers.
const activeServer = 1

// bystander returns the index of a server that is not on the active director.
func (s *comparedSite) bystander() int { return 2 % s.poolSize() }

// sweep returns all cells. The seed selects the sequences, and the lengths and sides of those that need a whole site.
func sweep(seed uint64) (cells []*cell) {
	for i, s := range comparedSites {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		cells = slices.Concat(cells, s.singleFaults(rng), s.routineCells(), s.sequences(rng), s.workDuringFaults(rng))
	}
	for i, x := range cells { // the lengths of a fault are adjacent, so each fault gets both sides
		x.upgraded = (uint64(i)+seed)%2 == 1
	}
	return cells
}

func (s *comparedSite) singleFaults(rng *rand.Rand) (cells []*cell) {
	add := func(name string, d *disturbance, v victims) {
		var all []*cell
		for _, length := range lengths {
			label := length.String()
			if length == forGood {
				label = "for-good"
			}
			all = append(all, &cell{name: name + "/" + label, site: s, servers: v.servers, steps: []step{{d, v.indices, 0, length}}})
		}
		if first := rng.IntN(3); all[0].needsWholeSite() && !*allLengths { // a short one, a long one, and for good
			all = []*cell{all[first], all[first+3], all[6]}
		}
		cells = append(cells, all...)
	}
	for _, d := range s.faults {
		if d.scope == siteScope {
			add(d.name, d, victims{servers: s.poolSize()})
			continue
		}
		for _, v := range s.victims {
			if len(v.indices) == 1 || d.scope == applicationScope {
				add(d.name+"/"+v.name, d, v)
			}
		}
	}
	return cells
}

func (s *comparedSite) routineCells() (cells []*cell) {
	for _, d := range s.routine {
		work := step{disturbance: d, length: longFault}
		if d.brief {
			work.length = 0
		}
		cells = append(cells, &cell{name: d.name, site: s, servers: s.poolSize(), steps: []step{work}, routine: true})
	}
	return cells
}

// What fails in a sequence.
const (
	oneServer  = "one"
	allServers = "all"
	aDirector  = "director"
	theVIP     = "vip"
)

// What becomes of the first fault of a sequence.
const (
	repaired   = "repaired"   // before the second one begins
	partly     = "partly"     // the same, except for one server
	overlapped = "overlapped" // it is repaired while the second one lasts
	remains    = "remains"
)

// sequences returns each meaningful order of two faults. The seed selects the faults and their times.
func (s *comparedSite) sequences(rng *rand.Rand) (cells []*cell) {
	repairs := map[string][]string{
		oneServer:  {overlapped, remains},
		allServers: {repaired, partly},
		aDirector:  {overlapped, remains},
	}
	subjects := []string{oneServer, allServers}
	if s.paged {
		subjects = append(subjects, aDirector)
	}
	for _, first := range subjects {
		for _, repair := range repairs[first] {
			for _, second := range subjects {
				if first != aDirector || second != aDirector {
					cells = append(cells, s.sequence(rng, first, repair, second))
				}
			}
		}
	}
	if s.paged {
		cells = append(cells, s.sequence(rng, oneServer, remains, theVIP), s.sequence(rng, allServers, remains, theVIP))
	}
	return cells
}

func (s *comparedSite) sequence(rng *rand.Rand, first, repair, second string) *cell {
	secondVictim := activeServer
	if first == aDirector { // whose server may have failed with it
		secondVictim = s.bystander()
	}
	a, b := s.pickFault(rng, first, s.bystander()), s.pickFault(rng, second, secondVictim)
	if second == theVIP { // which every site notices
		a.disturbance = portCloses
	}
	pause := pickPause(rng)
	steps := []step{a}
	switch repair {
	case repaired:
		b.at = 2*longFault + pause
	case partly:
		b.at = 2*longFault + pause
		others := slices.DeleteFunc(slices.Clone(a.victims), func(i int) bool { return i == s.bystander() })
		steps = []step{{a.disturbance, others, 0, longFault}, {a.disturbance, []int{s.bystander()}, 0, forGood}}
	case overlapped:
		b.at = time.Second + pause
	case remains:
		b.at, steps[0].length = longFault+pause, forGood
	}
	name := fmt.Sprintf("sequence/%s-%s-%s/%s+%s", first, repair, second, a.name, b.name)
	worsens := repair == remains && (second == allServers || second == theVIP)
	return &cell{name: name, site: s, servers: s.poolSize(), steps: append(steps, b), worsens: worsens}
}

func pickPause(rng *rand.Rand) time.Duration {
	return time.Duration(rng.Int64N(int64(15 * time.Second)))
}

// workDuringFaults returns routine work that begins after a server has failed for good.
func (s *comparedSite) workDuringFaults(rng *rand.Rand) (cells []*cell) {
	for _, d := range s.workDuringFault {
		fault := s.pickFault(rng, oneServer, s.bystander())
		fault.length = forGood
		work := step{disturbance: d, at: 5*time.Second + pickPause(rng)}
		name := fmt.Sprintf("sequence/one-remains-work/%s+%s", fault.name, d.name)
		cells = append(cells, &cell{name: name, site: s, servers: s.poolSize(), steps: []step{fault, work}})
	}
	return cells
}

// pickFault returns a step that leaves its subject unable to serve.
func (s *comparedSite) pickFault(rng *rand.Rand, subject string, victim int) step {
	choice := []*disturbance{portCloses, appHangs}
	if s.kind == distributed {
		choice = append(choice, containerStops)
	}
	switch subject {
	case theVIP:
		if floats(s.kind) {
			return step{disturbance: uplinksFail, length: longFault}
		}
		return step{disturbance: majorityIsLost, length: longFault}
	case aDirector:
		return step{disturbance: pick(rng, tableRows("holder-loses-power", "holder-cut-off", "holder-hangs")), length: longFault}
	case allServers:
		return step{pick(rng, choice), allOfThree.indices[:s.poolSize()], 0, longFault}
	}
	isDirector := floats(s.kind) || (victim < 2 && siteLayouts[s.kind].shared)
	if !isDirector && (s.paged || s.hasExtraHosts()) {
		choice = append(choice, linkDrops, powerFails)
	}
	return step{pick(rng, choice), []int{victim}, 0, longFault}
}
