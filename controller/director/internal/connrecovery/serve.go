package connrecovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/stream"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// completeFor is how long the table of a group counts as complete after this director has given it up. Later, its own checks may have
	// removed real servers with their connections.
	completeFor = moveLimit
	// chunkTime is how long a slow listing may take to fill a chunk.
	chunkTime = 250 * time.Millisecond
)

// Handler returns the function for requests of [gossip.KindConnections].
func (r *Recall) Handler(t Table) cluster.RequestFunc {
	return func(ctx context.Context, from string, request []byte) ([]byte, error) {
		var q gossip.TableRequest
		if err := json.Unmarshal(request, &q); err != nil {
			return nil, err
		}
		if _, ok := r.o.Directors()[from]; !ok {
			return nil, fmt.Errorf("%s is not a director of this cluster", from)
		}
		asked := time.Now()
		return r.streams.Respond(ctx, q.Stream, func(ctx context.Context, emit func([]byte) error) ([]byte, error) {
			go r.endWithPeer(ctx, from, q.Stream.ID)
			emitted := time.Now()
			rest, err := r.listTable(ctx, t, &q, func(a *gossip.TableResponse) error {
				if len(a.Entries) < gossip.ChunkSize && time.Since(emitted) < chunkTime {
					return nil
				}
				err := emit(a.Chunk())
				a.Entries, emitted = a.Entries[:0], time.Now()
				return err
			})
			if err == nil { // ctx ends when the last chunk has left
				context.AfterFunc(ctx, func() { r.recordReceived(q.Received, asked) })
			}
			return rest.Chunk(), err
		})
	}
}

// endWithPeer cancels a transfer when its receiver fails. It would block the reader of the table, which a takeover may need now.
func (r *Recall) endWithPeer(ctx context.Context, name string, id uint64) {
	for wakeup.Sleep(ctx, vacancyInterval) {
		if m, ok := r.o.Node.Member(name); !ok || m.State != cluster.Alive {
			_, _ = r.streams.Respond(ctx, &stream.Cursor{ID: id, Cancel: true}, nil) // it fails if the transfer has just ended
		}
	}
}

// listTable returns the response to a request. It calls grown after each batch of entries, which may remove them.
func (r *Recall) listTable(ctx context.Context, t Table, q *gossip.TableRequest, grown func(*gossip.TableResponse) error,
) (out gossip.TableResponse, err error) {
	out.HeldMS = r.completeGroups(q.WithoutTCP)
	anycast := make(map[netip.Addr]bool)
	for _, v := range r.o.Spec().VIPs {
		anycast[v.Prefix.Addr()] = v.IsAnycast()
	}
	out.Inexact, err = t.EachConnection(ctx, q.Urgent, func(entries []conntable.Entry) error {
		now := time.Now()
		for i := range entries {
			e := &entries[i]
			if q.WithoutTCP && e.Protocol == ipvs.TCP && e.Client.Port() != 0 || q.WithoutCopies && e.OpenCopy() && anycast[e.Virtual.Addr()] {
				continue
			}
			out.Entries = append(out.Entries, gossip.TableEntry{Protocol: uint16(e.Protocol), Client: e.Client, Virtual: e.Virtual,
				Destination: e.Destination, State: e.State, IdleMS: now.Sub(e.Last).Milliseconds(), Copied: e.OpenCopy()})
		}
		return grown(&out)
	})
	if r.stopping.Load() {
		return out, errors.New("this director is being stopped")
	}
	return out, err
}

// completeGroups returns the value for [gossip.TableResponse].HeldMS. A list withoutTCP ends no connection, so it need not wait for those
// of a VIP that has joined a group.
func (r *Recall) completeGroups(withoutTCP bool) map[string]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[string]int64)
	for group, h := range r.groups {
		switch {
		case !h.complete && (!withoutTCP || !h.recovered):
		case h.until.IsZero():
			out[group] = 0
		case time.Since(h.until) < completeFor:
			out[group] = time.Since(h.until).Milliseconds()
		}
	}
	return out
}
