package ipvs

import (
	"context"
	"fmt"
	"hash/maphash"
	"slices"

	"golang.org/x/sys/unix"
)

// maxPasses limits how often a list that changes during the listing is read again.
const maxPasses = 5

// Services lists the whole table: services sorted by key, each with its destinations in the kernel's order.
//
// The kernel lists in chunks of up to 32 KiB, about 70 entries, and continues by position: if another program changes the table between two
// chunks, an entry may be missing or appear twice. A list of more than one chunk is therefore read again until two consecutive readings
// have the same keys, at most five times. If the table changes constantly, the result is the union of all readings, with the newest state
// of each entry. Changes of this client never interfere.
func (c *Client) Services(ctx context.Context) ([]ServiceEntry, error) {
	services, err := c.listAll(ctx, maxPasses)
	slices.SortFunc(services, func(a, b ServiceEntry) int { return a.Key.Compare(b.Key) })
	return services, err
}

// List reads the table once, in the kernel's order. The inconsistencies that [Client.Services] avoids may occur, except for
// duplicates. It costs half as much as Services if services have a hundred destinations.
func (c *Client) List(ctx context.Context) ([]ServiceEntry, error) {
	return c.listAll(ctx, 0)
}

// Service returns one service, without its destinations. The error is unix.ESRCH if it does not exist.
func (c *Client) Service(ctx context.Context, k Key) (ServiceEntry, error) {
	type result struct{ services []ServiceEntry }
	out := new(result)
	err := c.request(ctx, func(op *operation) error {
		out.services = nil
		c.reads.Add(1)
		c.begin(cmdGetService, unix.NLM_F_ACK)
		nest := len(c.out)
		c.out = appendNest(c.out, attrService)
		c.out = appendServiceKey(c.out, k.withFamily())
		endNest(c.out, nest)
		_, err := c.exchange(op, c.collectServices(&out.services))
		return err
	})
	if err == nil && len(out.services) != 1 {
		err = errMalformed
	}
	if err != nil {
		return ServiceEntry{}, fmt.Errorf("failed to read service %s: %w", k, err)
	}
	return out.services[0], nil
}

// collectServices returns a callback for exchange that appends the services of a response to list.
func (c *Client) collectServices(list *[]ServiceEntry) func(cmd uint8, data []byte) error {
	return func(_ uint8, data []byte) error {
		for it := attrs(data); it.next(); {
			if it.typ != attrService {
				continue
			}
			s, err := c.names.decodeService(it.value)
			if err != nil {
				return err
			}
			*list = append(*list, s)
		}
		return nil
	}
}

// ListServices lists the services in the kernel's order, without their destinations. Like [Client.Services], it reads them until they
// stay the same: a reading can skip some even without a change, while Linux 7 resizes their hash table.
func (c *Client) ListServices(ctx context.Context) ([]ServiceEntry, error) {
	type result struct{ services []ServiceEntry }
	out := new(result)
	err := c.request(ctx, func(op *operation) (err error) {
		out.services, err = c.readServices(op, maxPasses, func([]ServiceEntry) error { return nil })
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("failed to list services: %w", err)
	}
	return out.services, nil
}

// EachDestination reads the destinations of the services once and calls each for every one as it arrives. The
// services are in the given order, their destinations in the kernel's order; each also receives the index of the service. Nothing is stored, so a
// list of any length needs no memory. As with [Client.List], a change by another program in the meantime may hide
// an entry, and here it may also duplicate one. Missing services have no destinations.
//
// each must neither keep d nor use this client. After an error, it may still run briefly in another goroutine, so the data that it has
// written must not be used.
func (c *Client) EachDestination(ctx context.Context, services []ServiceEntry, each func(service int, d *DestinationEntry)) error {
	keys := make([]Key, len(services))
	for i := range services {
		keys[i] = services[i].Key
	}
	begun := false
	err := c.request(ctx, func(op *operation) error {
		for i, k := range keys {
			_, err := c.exchangeDests(op, k, func(d *DestinationEntry) {
				begun = true
				each(i, d)
			})
			if err != nil && begun { // not an *answer, after which request would start again
				return fmt.Errorf("the list is incomplete: %v", err)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("failed to list servers: %w", err)
	}
	return nil
}

func (c *Client) listAll(ctx context.Context, passes int) ([]ServiceEntry, error) {
	type result struct{ services []ServiceEntry }
	out := new(result)
	err := c.request(ctx, func(op *operation) (err error) {
		out.services, err = c.list(op, passes)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("failed to list services: %w", err)
	}
	return out.services, nil
}

// list reads the table, and repeats each list in it up to passes times until it has not changed.
func (c *Client) list(op *operation, passes int) ([]ServiceEntry, error) {
	dests := make(map[Key][]DestinationEntry, c.services)
	services, err := c.readServices(op, passes, func(services []ServiceEntry) (err error) {
		for i := range services {
			k := services[i].Key
			if _, ok := dests[k]; ok {
				continue
			}
			c.dests, err = c.dumpDests(op, c.dests[:0], k, passes)
			if err != nil {
				return err
			}
			dests[k] = slices.Clone(c.dests)
		}
		return nil
	})
	for i := range services {
		services[i].Destinations = dests[services[i].Key]
	}
	return services, err
}

// readServices repeats the list of services up to passes times until it has not changed, and passes each new one to visit.
func (c *Client) readServices(op *operation, passes int, visit func([]ServiceEntry) error) ([]ServiceEntry, error) {
	services, err := c.dumpServices(op)
	if err != nil {
		return nil, err
	}
	all := services // union of all readings, if they differ
	for pass := 0; ; pass++ {
		if err := visit(services); err != nil {
			return nil, err
		}
		if pass == passes {
			return services, nil
		}
		// A service that was deleted before its destinations were read appears to have none, so the services are compared even if they fit
		// into one chunk.
		before := services
		services, err = c.dumpServices(op)
		if err != nil || slices.EqualFunc(before, services, func(a, b ServiceEntry) bool { return a.Key == b.Key }) {
			return services, err
		}
		all = unique(slices.Concat(all, services), serviceKey, Key.Compare)
		if pass+1 == passes {
			services = all
		}
	}
}

// dumpServices lists the services without destinations, in the kernel's order, without duplicates.
func (c *Client) dumpServices(op *operation) ([]ServiceEntry, error) {
	services := slices.Grow([]ServiceEntry(nil), c.services)
	c.reads.Add(1)
	c.begin(cmdGetService, unix.NLM_F_DUMP)
	_, err := c.exchange(op, c.collectServices(&services))
	if err != nil {
		return nil, err
	}
	c.services = len(services)
	if len(services) == 0 {
		return nil, nil
	}
	return unique(services, serviceKey, Key.Compare), nil
}

func serviceKey(s *ServiceEntry) Key { return s.Key }

func destKey(d *DestinationEntry) DestKey { return d.DestKey }

// maxConfirmed limits the long lists of destinations that a client remembers, because those of deleted services stay.
const maxConfirmed = 4096

var listSeed = maphash.MakeSeed()

// listID identifies the keys of a list of destinations, and their order.
type listID struct {
	length int
	sum    uint64
}

func identify(list []DestinationEntry) listID {
	var h maphash.Hash
	h.SetSeed(listSeed)
	for i := range list {
		maphash.WriteComparable(&h, list[i].DestKey)
	}
	return listID{len(list), h.Sum64()}
}

// confirm records a list on which two readings have agreed.
func (c *Client) confirm(k Key, id listID) {
	if c.confirmed == nil || len(c.confirmed) >= maxConfirmed {
		c.confirmed = make(map[Key]listID)
	}
	c.confirmed[k] = id
}

// dumpDests reads the destinations of a service and appends them to list; there are none if the service does not exist (the kernel does not
// report that).
func (c *Client) dumpDests(op *operation, list []DestinationEntry, k Key, passes int) ([]DestinationEntry, error) {
	start := len(list)
	list = slices.Grow(list, c.confirmed[k].length)
	var all []DestinationEntry // the union of the readings before the last
	before := c.lastDests[:0]
	for pass := 0; ; pass++ {
		list = list[:start]
		datagrams, err := c.exchangeDests(op, k, func(d *DestinationEntry) {
			if len(list) == cap(list) { // append would copy a long list about twenty times
				list = slices.Grow(list, max(16, len(list)))
			}
			list = append(list, *d)
		})
		if err != nil || datagrams <= 1 {
			return list, err
		}
		now := unique(list[start:], destKey, DestKey.Compare)
		list = list[:start+len(now)]
		switch id := identify(now); {
		case id == c.confirmed[k]: // an earlier listing can serve as the first reading, because the kernel sends new destinations first
			return list, nil
		case pass > 0 && slices.EqualFunc(before, now, func(a, b DestinationEntry) bool { return a.DestKey == b.DestKey }):
			c.confirm(k, id)
			return list, nil
		case pass == passes && pass > 0:
			return append(list[:start], unique(slices.Concat(all, before, now), destKey, DestKey.Compare)...), nil
		case pass == passes:
			return list, nil
		}
		all = append(all, before...)
		before = append(before[:0], now...)
		c.lastDests = before
	}
}

// exchangeDests requests the destinations of a service, and returns the number of datagrams. The memory of a destination is reused for the
// next one.
func (c *Client) exchangeDests(op *operation, k Key, each func(*DestinationEntry)) (datagrams int, err error) {
	k = k.withFamily()
	c.reads.Add(1)
	c.begin(cmdGetDest, unix.NLM_F_DUMP)
	nest := len(c.out)
	c.out = appendNest(c.out, attrService)
	c.out = appendServiceKey(c.out, k)
	endNest(c.out, nest)
	var d DestinationEntry
	return c.exchange(op, func(_ uint8, data []byte) (err error) {
		for it := attrs(data); it.next(); {
			if it.typ != attrDest {
				continue
			}
			if d, err = decodeDest(it.value, k.Family); err != nil {
				return err
			}
			each(&d)
		}
		return nil
	})
}

// unique removes all but the last entry of each key, in place. Duplicates are rare, and often the kernel's order is the order of the keys
// or its reverse, which can be checked without allocations.
func unique[E any, K comparable](entries []E, key func(*E) K, compare func(a, b K) int) []E {
	ascending, descending := true, true
	for i := 1; i < len(entries) && (ascending || descending); i++ {
		c := compare(key(&entries[i-1]), key(&entries[i]))
		ascending, descending = ascending && c < 0, descending && c > 0
	}
	if ascending || descending {
		return entries
	}
	seen := make(map[K]int, len(entries))
	kept := entries[:0]
	for i := range entries {
		k := key(&entries[i])
		if j, ok := seen[k]; ok {
			kept[j] = entries[i]
			continue
		}
		seen[k] = len(kept)
		kept = append(kept, entries[i])
	}
	return kept
}
