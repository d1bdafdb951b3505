package director

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

var (
	simSeeds = flag.Int("seeds", 3, "number of seeds of TestSimulation; TestRandomMovesSettle runs a third of them")
	simFirst = flag.Int("first-seed", 1, "first seed of TestSimulation")
)

// recovery limits the time that a cluster needs after its faults have ended.
const recovery = 30 * time.Second

// site returns a specification with the VIP in a group.
func site(group string) string {
	return "vips: [{address: 192.0.2.100, group: " + group + "}]\nservices: []\n" +
		"sources: [{name: k8s, addresses: [192.0.2.128/26], group: " + group + "}]\n"
}

// found starts a cluster that serves the VIP in a group.
func (w *world) found(voters []string, keys, group string) {
	w.t.Helper()
	for _, name := range voters {
		w.configure(name, voters, keys)
	}
	w.boot(voters...)
	limit := 5*time.Second + w.director(voters[0]).Settings.Lease // for which new voters grant nothing
	w.until(limit, "the first change", func() bool { return w.edit(voters[0], func(string) string { return site(group) }) == nil })
	w.until(5*time.Second, "the VIP is served", func() bool { return w.holder() != "" })
	time.Sleep(3 * time.Second)
}

// edit changes the specification through a director, as the commands do.
func (w *world) edit(name string, change func(string) string) error {
	d := w.director(name)
	if d == nil {
		return errors.New("it is not running")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	if err := d.Specification.AwaitKnown(ctx); err != nil {
		return err
	}
	head, _ := d.Specification.Log().Head()
	content := change(string(head.Content))
	_, err := d.Specification.Submit(ctx, "", admin.Change{Content: content, IfVersion: head.Change.String(), Force: true}, "")
	if w.director(name) != d { // the response of a killed process reaches nobody
		return admin.UnknownOutcome(errors.New("the director was killed"))
	}
	return err
}

// content returns the newest specification of a running director.
func (w *world) content(name string) string {
	head, _ := w.director(name).Specification.Log().Head()
	return string(head.Content)
}

func (w *world) promote(name, group string) error {
	d := w.director(name)
	if d == nil {
		return errors.New("it is not running")
	}
	w.logf("promote %s for %s", name, cmp.Or(group, "all groups"))
	return d.Roles.Handover(context.Background(), gossip.Handover{To: name, Group: group})
}

// chaos injects faults into a world while clients change the specification.
type chaos struct {
	*world
	random *rand.Rand
	groups []string
	mode   string
	lease  string
	next   int // number of the next new host

	quiet   sync.Mutex // guards what follows
	voters  []string
	paused  bool
	running int
	results map[string]error // by the line that a change adds
}

// TestSimulation verifies that no two hosts answer for the VIP, that each change has the outcome that was reported for it, and that the
// cluster recovers by itself. The seed determines the faults, but not the order of goroutines.
//
//test:soak-cluster -seeds 100
func TestSimulation(t *testing.T) {
	for seed := *simFirst; seed < *simFirst+*simSeeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { simulate(t, func(w *world) { runChaos(w, seed) }) })
	}
}

func runChaos(w *world, seed int) {
	c := &chaos{world: w, random: rand.New(rand.NewPCG(uint64(seed), 38)), mode: "lease", lease: "350ms", next: 4,
		results: make(map[string]error)}
	c.voters = [][]string{{"d1", "d2", "w1"}, {"d1", "d2", "w1"}, {"d1", "d2", "d3"}, {"d1", "d2", "d3", "w1", "w2"}}[c.random.IntN(4)]
	c.groups = [][]string{{"green"}, {"blue", "green"}}[seed%2]
	w.found(c.voters, c.keys(), "green")
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for i := range 2 {
		clients.Go(func() { c.client(ctx, i, rand.New(rand.NewPCG(uint64(seed), uint64(i)))) })
	}
	clients.Go(func() { c.sourceClient(ctx, rand.New(rand.NewPCG(uint64(seed), 47))) })
	faults := []func(){c.crash, c.isolate, c.deposeDuringChange, c.reinstall, c.moveVIP, c.replace, c.changeElection, c.promoteTwice}
	for _, i := range c.random.Perm(len(faults)) {
		faults[i]()
		w.heal()
		w.boot(c.voters...)
		c.recover()
	}
	for _, fault := range []func(){c.pauseNetwork, c.loseMajority, c.takeOverWithBrokenDisk, c.missTakeover, c.missChange} {
		fault()
		c.recover()
	}
}

func (c *chaos) keys() string {
	return fmt.Sprintf("groups: [%s], mode: %s, lease: %s,", strings.Join(c.groups, ", "), c.mode, c.lease)
}

func (c *chaos) directors() []string {
	c.quiet.Lock()
	defer c.quiet.Unlock()
	return slices.DeleteFunc(slices.Clone(c.voters), func(name string) bool { return name[0] != 'd' })
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func (c *chaos) wait() {
	time.Sleep(pick(c.random, 0, 100*time.Millisecond, 500*time.Millisecond, 2*time.Second, 5*time.Second))
}

// client adds lines to the specification until ctx ends.
func (c *chaos) client(ctx context.Context, number int, r *rand.Rand) {
	for n := 0; ctx.Err() == nil; n++ {
		time.Sleep(time.Duration(r.IntN(1500)) * time.Millisecond)
		name := pick(r, c.directors()...)
		c.quiet.Lock()
		paused := c.paused
		if !paused {
			c.running++
		}
		c.quiet.Unlock()
		if !paused {
			c.add(name, fmt.Sprintf("# client %d, change %d\n", number, n))
			c.quiet.Lock()
			c.running--
			c.quiet.Unlock()
		}
	}
}

// add adds a line through a director, and records the result.
func (c *chaos) add(name, line string) {
	err := c.edit(name, func(text string) string { return cmp.Or(text, "vips: []\nservices: []\n") + line })
	c.logf("  through %s: %s: %v", name, strings.TrimSpace(line), err)
	c.quiet.Lock()
	defer c.quiet.Unlock()
	c.results[line] = err
}

// pause keeps the clients from making changes until the result is called, and waits for those in progress.
func (c *chaos) pause() (resume func()) {
	set := func(paused bool) (idle bool) {
		c.quiet.Lock()
		defer c.quiet.Unlock()
		c.paused = paused
		return c.running == 0
	}
	c.until(recovery, "the clients have their responses", func() bool { return set(true) })
	return func() { set(false) }
}

// converge waits until a change is possible and all directors have it.
func (c *chaos) converge() {
	c.t.Helper()
	directors := c.directors()
	c.until(recovery, "all directors have the same specification, and one serves", func() bool {
		return c.holder() != "" && c.edit(directors[0], func(text string) string { return text }) == nil &&
			!slices.ContainsFunc(directors, func(name string) bool { return c.content(name) != c.content(directors[0]) })
	})
}

// recover waits for the recovery of the cluster, and compares its specification with the results of all changes.
func (c *chaos) recover() {
	defer c.pause()()
	c.converge()
	time.Sleep(3 * time.Second)
	c.converge()
	c.convergeSource()
	text := c.content(c.directors()[0])
	for line, err := range c.results {
		var refused *admin.Error
		unknown := errors.As(err, &refused) && refused.Outcome == admin.Unknown
		if present := strings.Contains(text, line); !unknown && present != (err == nil) {
			c.t.Fatalf("%q returned %v, but its presence in the specification is %t", line, err, present)
		}
	}
}

func (c *chaos) crash() {
	for range 1 + c.random.IntN(3) {
		pick(c.random, c.kill, c.powerOff, c.shutDown)(pick(c.random, c.voters...))
		c.wait()
	}
}

func (c *chaos) isolate() {
	for range 1 + c.random.IntN(3) {
		c.partition(pick(c.random, c.voters...), c.voters[c.random.IntN(len(c.voters)):]...)
		c.wait()
	}
}

// leader returns the director that orders changes, and the others.
func (c *chaos) leader() (name string, others []string) {
	name, _, err := c.director(c.directors()[0]).Specification.Leader(context.Background(), true)
	c.must(err)
	return name, slices.DeleteFunc(c.directors(), func(other string) bool { return other == name })
}

// deposeDuringChange disconnects the leader when only it has a change, or the director that has forwarded one to it.
func (c *chaos) deposeDuringChange() {
	defer c.pause()()
	leader, others := c.leader()
	through, deaf, victim := leader, others, leader
	if len(others) > 1 && c.random.IntN(2) == 0 {
		through, deaf, victim = others[0], others[1:], others[0]
	}
	c.partition(leader, deaf...)
	var command sync.WaitGroup
	command.Go(func() { c.add(through, "# during a partition\n") })
	time.Sleep(50 * time.Millisecond)
	c.partition(victim, c.voters...)
	time.Sleep(pick(c.random, time.Second, 2*time.Second, 16*time.Second))
	c.heal()
	command.Wait()
}

// reinstall empties the disk of a standby, and edits through it before it has caught up.
func (c *chaos) reinstall() {
	defer c.pause()()
	c.converge()
	leader, others := c.leader()
	name := pick(c.random, others...)
	c.wipe(name)
	c.partition(name, append(slices.DeleteFunc(c.directors(), func(d string) bool { return d == name }), leader)...)
	c.boot(name)
	var command sync.WaitGroup
	command.Go(func() { c.add(name, "# on an empty director\n") })
	time.Sleep(pick(c.random, time.Millisecond, time.Second))
	c.heal()
	command.Wait()
}

// moveVIP moves the VIP between groups whose directors cannot reach each other.
func (c *chaos) moveVIP() {
	if len(c.groups) == 1 {
		return
	}
	d := c.directors()
	_, _ = c.promote(d[0], "blue"), c.promote(d[1], "green")
	c.partition(d[0], d[1])
	for range 1 + c.random.IntN(3) {
		group := pick(c.random, c.groups...)
		err := c.edit(d[0], func(text string) string {
			return regexp.MustCompile(`group: \w+`).ReplaceAllString(text, "group: "+group)
		})
		c.logf("move the VIP to %s: %v", group, err)
		c.wait()
	}
}

// replace replaces one to three voters by the documented steps, sometimes with a director down when the new hosts start.
func (c *chaos) replace() {
	before, after := slices.Clone(c.voters), slices.Clone(c.voters)
	var added []string
	for _, i := range c.random.Perm(len(after))[:1+c.random.IntN(3)] {
		after[i] = fmt.Sprint(after[i][:1], c.next)
		added = append(added, after[i])
		c.next++
	}
	for _, name := range before {
		c.configure(name, after, c.keys())
	}
	for _, name := range added {
		keys := c.keys()
		if len(added) == len(after) || c.random.IntN(2) == 0 {
			keys += " existing: true,"
		}
		c.configure(name, after, keys)
	}
	c.logf("replace %v by %v", before, after)
	down := before[0]
	if c.random.IntN(2) == 0 {
		c.shutDown(down)
	}
	c.boot(added...)
	c.wait()
	c.boot(down)
	for _, i := range c.random.Perm(len(before)) {
		time.Sleep(time.Second)
		c.shutDown(before[i])
		c.boot(before[i])
	}
	c.quiet.Lock()
	c.voters = after
	c.quiet.Unlock()
	c.until(recovery, "the voters change", func() bool {
		return slices.Equal(c.director(c.directors()[0]).Election.Membership().Voters(), slices.Sorted(slices.Values(after)))
	})
	for _, name := range before {
		if !slices.Contains(after, name) {
			c.wipe(name)
		}
	}
}

// changeElection changes the mode and back, or the lease, on one host after the other.
func (c *chaos) changeElection() {
	steps := [][2]string{{"priority", c.lease}, {"lease", c.lease}}
	if c.random.IntN(3) == 0 {
		steps = [][2]string{{"lease", pick(c.random, "150ms", "3s")}, {"lease", "350ms"}}
	}
	for _, step := range steps {
		c.restartWith(step[0], step[1])
	}
}

func (c *chaos) restartWith(mode, lease string) {
	c.mode, c.lease = mode, lease
	c.logf("change to %s", c.keys())
	for _, i := range c.random.Perm(len(c.voters)) {
		c.configure(c.voters[i], c.voters, c.keys())
		c.shutDown(c.voters[i])
		c.boot(c.voters[i])
		time.Sleep(3 * time.Second)
	}
	c.recover()
}

// missTakeover powers off the leader and then its successor. The first one has every change when it returns, and must serve.
func (c *chaos) missTakeover() {
	defer c.pause()()
	first, others := c.leader()
	c.powerOff(first)
	c.until(recovery, "a failover", func() bool { return c.holder() != "" })
	time.Sleep(5 * time.Second)
	for _, name := range others {
		if leader, _, _ := c.director(name).Specification.Leader(context.Background(), true); leader == name {
			c.powerOff(name)
			break
		}
	}
	c.boot(first)
	c.until(recovery, first+" becomes active", func() bool { return c.promote(first, "") == nil })
	c.boot(c.voters...)
}

// missChange lets a director take over in mode priority while it lacks a change, which must survive.
func (c *chaos) missChange() {
	c.restartWith("priority", c.lease)
	defer c.pause()()
	c.allowSplitBrain()
	outdated := pick(c.random, c.directors()...)
	others := slices.DeleteFunc(c.directors(), func(name string) bool { return name == outdated })
	c.partition(outdated, c.voters...)
	time.Sleep(10 * time.Second)
	c.add(others[0], "# on one side\n")
	for _, name := range append(others, outdated) {
		pick(c.random, c.powerOff, func(string) {})(name)
	}
	c.heal()
	c.boot(outdated)
	c.wait()
	c.boot(c.voters...)
}

func (c *chaos) promoteTwice() {
	for range 4 {
		if err := c.promote(pick(c.random, c.directors()...), ""); err != nil {
			c.t.Errorf("in a healthy cluster: %v", err)
		}
	}
}
