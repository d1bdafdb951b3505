package plan

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// Annotations of Services.
const (
	// Annotation requests addresses: at most one for each family, separated by a comma.
	Annotation = "drover-lb.github.io/addresses"
	// RangeAnnotation selects the named range of the first address.
	RangeAnnotation = "drover-lb.github.io/range"
	// SharingAnnotation lets Services with the same value share an address.
	SharingAnnotation = "drover-lb.github.io/sharing-key"

	sourceRangesAnnotation = "service.beta.kubernetes.io/load-balancer-source-ranges"
	kubeVIPAddresses       = "kube-vip.io/loadbalancerIPs"
)

// The annotations of other load balancers with the same purpose. The first one that a Service has applies.
var (
	foreignAddresses = []string{"metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs", kubeVIPAddresses,
		"lbipam.cilium.io/ips", "io.cilium/lb-ipam-ips"}
	rangeNames       = []string{RangeAnnotation, "metallb.io/address-pool", "metallb.universe.tf/address-pool"}
	sharingKeys      = []string{SharingAnnotation, "metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip"}
	ciliumKeys       = []string{"lbipam.cilium.io/sharing-key", "io.cilium/lb-ipam-sharing-key"}
	ciliumNamespaces = []string{"lbipam.cilium.io/sharing-cross-namespace", "io.cilium/lb-ipam-sharing-cross-namespace"}

	knownAnnotations = slices.Concat([]string{Annotation, sourceRangesAnnotation}, foreignAddresses, rangeNames, sharingKeys, ciliumKeys,
		ciliumNamespaces)
)

// RelevantAnnotation reports whether an annotation affects a plan.
func RelevantAnnotation(key string) bool {
	return slices.Contains(knownAnnotations, key) || meantForDrover(key)
}

func meantForDrover(key string) bool {
	prefix, _, ok := strings.Cut(key, "/")
	return ok && strings.HasPrefix(strings.ToLower(prefix), "drover")
}

// annotation returns the first of some annotations that has a value.
func (s *Service) annotation(keys []string) (key, value string) {
	for _, key := range keys {
		if value := strings.TrimSpace(s.Annotations[key]); value != "" {
			return key, value
		}
	}
	return "", ""
}

// unknownAnnotations returns the annotations that look like Drover's, but do not exist.
func (s *Service) unknownAnnotations() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Annotations)), func(key string) bool {
		return !meantForDrover(key) || slices.Contains(knownAnnotations, key)
	})
}

// admits reports whether s consents to sharing its address with o.
func (s *Service) admits(o *Service) bool {
	for _, keys := range [][]string{sharingKeys, ciliumKeys, {kubeVIPAddresses}} { // kube-vip shares between equal requests
		_, own := s.annotation(keys)
		if _, other := o.annotation(keys); own == "" || own != other {
			continue
		}
		_, list := s.annotation(ciliumNamespaces)
		namespaces := splitList(list)
		if keys[0] != ciliumKeys[0] || s.Namespace == o.Namespace || slices.Contains(namespaces, o.Namespace) || list == "*" {
			return true
		}
	}
	return false
}

func splitList(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// parseRequest returns the addresses in Drover's annotation and in loadBalancerIP.
func parseRequest(s *Service) (map[Family]netip.Addr, error) {
	return parseAddresses(s, [2]string{"the annotation " + Annotation, s.Annotations[Annotation]},
		[2]string{"loadBalancerIP", s.LoadBalancerIP})
}

// parseAddresses returns the addresses in fields, each of which has a name and a value.
func parseAddresses(s *Service, fields ...[2]string) (map[Family]netip.Addr, error) {
	out := make(map[Family]netip.Addr)
	for _, field := range fields {
		for _, text := range splitList(field[1]) {
			a, err := netip.ParseAddr(text)
			f := familyOf(a)
			switch {
			case err != nil || a.Zone() != "" || a.Is4In6():
				return nil, fmt.Errorf("%s has %.50q, which is not an IP address", field[0], text)
			case !slices.Contains(s.Families, f):
				return nil, fmt.Errorf("%s has %s, but ipFamilies does not include %s", field[0], a, f)
			case out[f].IsValid() && out[f] != a:
				return nil, fmt.Errorf("both %s and %s are requested, but a Service has only one %s address", out[f], a, f)
			}
			out[f] = a
		}
	}
	return out, nil
}

// restriction returns the clients of a family that the directors must admit alone, because kube-proxy would admit more than the Service
// does; "" if it would not. kube-proxy only reads the field, and applies no restriction to a family without ranges. If no client may
// connect, or the directors have no lists, it returns why the family cannot be served instead.
func (s *Service) restriction(f Family, lists bool) (allow clientList, unserved string) {
	ranges := s.SourceRanges
	if len(ranges) == 0 {
		ranges = splitList(s.Annotations[sourceRangesAnnotation])
	}
	prefixes := parsePrefixes(ranges)
	if len(ranges) == 0 || slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Bits() == 0 }) {
		return "", ""
	}
	prefixes = slices.DeleteFunc(prefixes, func(p netip.Prefix) bool { return familyOf(p.Addr()) != f })
	switch {
	case len(prefixes) == 0:
		return "", fmt.Sprintf("the source ranges have no %s range, so they admit no %[1]s client: add one", f)
	case len(s.SourceRanges) > 0:
		return "", ""
	case !lists:
		return "", "nothing enforces the annotation " + sourceRangesAnnotation + " until all directors are upgraded: write the ranges in " +
			"spec.loadBalancerSourceRanges"
	}
	return clientList(marshal(prefixes)), ""
}

// clientList is the key clients of a service, as the JSON of its allowed prefixes. Unlike a slice, it is comparable.
type clientList string

type clientsKey struct {
	Allow json.RawMessage `json:"allow"`
}

// MarshalJSON implements [json.Marshaler].
func (l clientList) MarshalJSON() ([]byte, error) {
	return json.Marshal(clientsKey{json.RawMessage(l)})
}

// UnmarshalJSON implements [json.Unmarshaler].
func (l *clientList) UnmarshalJSON(text []byte) error {
	var key clientsKey
	err := json.Unmarshal(text, &key)
	*l = clientList(key.Allow)
	return err
}

func parsePrefixes(texts []string) (out []netip.Prefix) {
	for _, text := range texts {
		if p, err := netip.ParsePrefix(strings.TrimSpace(text)); err == nil {
			out = append(out, p.Masked())
		}
	}
	return out
}
