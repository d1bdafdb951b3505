package gossip

import (
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster"
)

// A shortened record has two more kinds of keys in [Routing].Order.
const (
	// digestPrefix precedes each digest in a key that lists several services with the same order.
	digestPrefix = "#"
	// partialOrder is present if services were omitted.
	partialOrder = "partial"
)

// maxOrderBytes limits the order in a shortened record.
const maxOrderBytes = cluster.MaxValue / 2

// OrderOf returns the real servers of a service in the order in which they were added; nil for the order of their addresses. known is false
// if the service may have been omitted.
func (r *Routing) OrderOf(service string) (servers []string, known bool) {
	if servers := r.Order[service]; servers != nil {
		return servers, true
	}
	digest := serviceDigest(service)
	for key, servers := range r.Order {
		if strings.HasPrefix(key, digestPrefix) && strings.Contains(key, digest) {
			return servers, true
		}
	}
	_, partial := r.Order[partialOrder]
	return nil, !partial
}

func serviceDigest(service string) string {
	sum := sha256.Sum256([]byte(service))
	return digestPrefix + base64.StdEncoding.EncodeToString(sum[:6])
}

// compactOrder returns order in at most limit bytes. It has each list of real servers once: the services of a pool usually share it.
func compactOrder(order map[string][]string, limit int) map[string][]string {
	if len(order) == 0 || Size(order) <= limit {
		return order
	}
	out := make(map[string][]string)
	limit -= Size(map[string][]string{partialOrder: nil})
	digests := make(map[string][]string) // by list
	for _, service := range slices.Sorted(maps.Keys(order)) {
		list, digest := strings.Join(order[service], " "), serviceDigest(service)
		size := len(digest)
		if digests[list] == nil {
			size += len(`"":`) + Size(order[service])
		}
		if size > limit {
			out[partialOrder] = nil
			break
		}
		digests[list], limit = append(digests[list], digest), limit-size
	}
	for list, services := range digests {
		out[strings.Join(services, "")] = strings.Fields(list)
	}
	return out
}
