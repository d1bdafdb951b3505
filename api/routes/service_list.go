package routes

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/internal/access"
)

// ServiceStreamer is a [Balancer] whose list of services may be too large to keep in memory.
type ServiceStreamer interface {
	// StreamServices returns the result of Services without the services, and a function that passes these to f, which must not keep them.
	// It applies [api.ServiceQuery.ActiveOnly], and adds the verdict to a brief list.
	StreamServices(context.Context, api.ServiceQuery) (head *api.Services, each func(f func(*api.Service)), err error)
}

// streamer is a response that writes its JSON in parts.
type streamer interface{ stream(*bufio.Writer) }

// streamedServices is an [api.Services] whose services are computed while they are written.
type streamedServices struct {
	head *api.Services
	each func(func(*api.Service))
}

// listServices returns the response for the services in the scope of the user.
func listServices(ctx context.Context, b Balancer, q api.ServiceQuery) (any, error) {
	s, ok := b.(ServiceStreamer)
	if !ok {
		return visibleServices(ctx, b)
	}
	head, all, err := s.StreamServices(ctx, q)
	if err != nil {
		return nil, err
	}
	head.Pools = visible(ctx, head.Pools)
	user := access.FromContext(ctx)
	if user != nil && !slices.Contains(Viewers, user.Role) {
		head.Verdict = nil
	}
	each := func(f func(*api.Service)) {
		all(func(svc *api.Service) {
			switch {
			case !InScope(user, svc):
			case q.Name == "":
				f(svc)
			default:
				if selected, ok := svc.Select(q.Name); ok {
					f(&selected)
				}
			}
		})
	}
	if q.Brief {
		head.Services, head.Affected = summarize(each, q.Counts)
		return head, nil
	}
	return streamedServices{head, each}, nil
}

// summarize returns a brief list of the services that each passes; see [api.ServiceQuery].
func summarize(each func(func(*api.Service)), counts bool) ([]api.Service, *api.Affected) {
	list, servers, complete := []api.Service{}, 0, true
	var counted []api.ServerCounts
	var affected verdict.Affected
	each(func(svc *api.Service) {
		affected.Add(svc)
		servers += len(svc.Servers)
		complete = len(list) < api.MaxListed && (!counts || servers <= api.MaxListedServers)
		kept := *svc
		kept.Servers = []api.Server{}
		if complete {
			kept.Servers = append(kept.Servers, svc.Servers...)
		}
		list, counted = append(list, kept), append(counted, svc.CountServers())
	})
	if complete {
		return list, nil
	}
	for i := range list {
		list[i].Servers = list[i].Servers[:0]
		if counts {
			list[i].ServerCounts = &counted[i]
		}
	}
	return list, affected.Result()
}

// stream ignores errors: the values always encode, and the client may have disconnected.
func (s streamedServices) stream(w *bufio.Writer) {
	head, _ := json.Marshal(struct {
		*api.Services
		Omitted *struct{} `json:"services,omitempty"`
	}{Services: AdjustTimes(s.head).(*api.Services)})
	_, _ = w.Write(head[:len(head)-1]) // it always has a field
	_, _ = w.WriteString(`,"services":[`)
	encoder, separator := json.NewEncoder(w), ""
	s.each(func(svc *api.Service) {
		_, _ = w.WriteString(separator)
		_ = encoder.Encode(AdjustTimes(svc))
		separator = ","
	})
	_, _ = w.WriteString("]}\n")
}

// writeResult writes the body of a successful response.
func writeResult(w http.ResponseWriter, out any) {
	s, ok := out.(streamer)
	if !ok {
		WriteJSON(w, http.StatusOK, out)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	buffered := bufio.NewWriterSize(w, 64<<10)
	s.stream(buffered)
	_ = buffered.Flush() // the client may have disconnected
}
