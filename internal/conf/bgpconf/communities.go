package bgpconf

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
)

// Communities contains standard communities (RFC 1997) such as 65000:100, and large ones (RFC 8092) such as 4200000000:1:2, separated by spaces. It is a
// string so that settings are comparable.
type Communities string

// Standard returns the standard communities.
func (c Communities) Standard() (out []uint32) {
	for s := range strings.FieldsSeq(string(c)) {
		if n, ok := ParseCommunity(s); ok {
			out = append(out, n)
		}
	}
	return out
}

// Large returns the large communities.
func (c Communities) Large() (out [][3]uint32) {
	for s := range strings.FieldsSeq(string(c)) {
		if x, ok := parseLarge(s); ok {
			out = append(out, x)
		}
	}
	return out
}

// reservedAS is not allowed in a file's communities (RFC 7300): the speaker marks its own routes with it.
const reservedAS = 1<<32 - 1

func parseLarge(s string) (out [3]uint32, ok bool) {
	parts := strings.Split(s, ":")
	if len(parts) != len(out) {
		return out, false
	}
	for i, p := range parts {
		n, err := strconv.ParseUint(p, 10, 32)
		if err != nil {
			return out, false
		}
		out[i] = uint32(n)
	}
	return out, out[0] != reservedAS
}

// communities reads a list of standard and large communities, in a canonical form and order.
func communities(r *conf.Reader, list conf.List) Communities {
	if len(list) > maxCommunities {
		r.Errorf(list[0].Pos, "communities", "%d are too many: must be at most %d", len(list), maxCommunities)
		return ""
	}
	var out []string
	for _, v := range list {
		if n, ok := ParseCommunity(v.Text); ok {
			out = append(out, fmt.Sprintf("%d:%d", n>>16, n&0xffff))
		} else if x, ok := parseLarge(v.Text); ok {
			out = append(out, fmt.Sprintf("%d:%d:%d", x[0], x[1], x[2]))
		} else {
			r.Errorf(v.Pos, "communities", `%q is not a community, such as "65000:100", "4200000000:1:2" or no-export`, v.Text)
		}
	}
	slices.Sort(out)
	return Communities(strings.Join(slices.Compact(out), " "))
}
