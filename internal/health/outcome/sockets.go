package outcome

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/internal/host/tcpsockets"
)

// SocketUses returns whether programs on this host have TCP connections in each local scope, at the addresses that include selects.
func SocketUses(scopes []Scope, include func(netip.Addr) bool) ([]Use, error) {
	uses := make([]Use, len(scopes))
	if !slices.ContainsFunc(scopes, func(s Scope) bool { return s.Local }) {
		return uses, nil
	}
	_, err := tcpsockets.List(func(socket *tcpsockets.Socket) bool {
		for i := range scopes {
			if scopes[i].Local && scopes[i].Contains(socket.Local) && include(socket.Local.Addr()) {
				uses[i] = Used
			}
		}
		return false
	})
	return uses, err
}
