package realserver

import (
	"strconv"
	"testing"
)

// linkSettings is a kernel on which one link has a harmful arp_ignore.
type linkSettings struct {
	Kernel
	harmful string
	reads   int
}

func (k *linkSettings) ARPIgnore(link string) (int, error) {
	k.reads++
	if link == k.harmful {
		return 4, nil
	}
	return 1, nil
}

func TestSettingsOfManyLinksAreReadInTurn(t *testing.T) {
	links := make(map[int]string)
	for i := range 4*linksPerPass + 1 {
		links[i] = strconv.Itoa(i)
	}
	for _, harmful := range links {
		k := &linkSettings{harmful: harmful}
		a := &Agent{opts: Options{Kernel: k}}
		if a.checkLinkSettings(links); a.answering == "" {
			t.Fatalf("the new link %s is not read at once", harmful)
		}
		a.links, a.answering, k.reads = links, "", 0
		if a.checkLinkSettings(links); k.reads > 2*linksPerPass {
			t.Fatalf("one pass reads %d links", k.reads)
		}
		for range 3 {
			a.checkLinkSettings(links)
		}
		if a.answering == "" {
			t.Fatalf("the setting of link %s is missed or forgotten", harmful)
		}
	}
}
