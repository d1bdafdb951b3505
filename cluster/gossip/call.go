package gossip

import (
	"context"
	"encoding/json"

	"github.com/drover-lb/drover/cluster"
)

// Call is a kind of request with a Q, whose response is an A. Both are sent as JSON, except that a []byte is sent unchanged.
type Call[Q, A any] byte

// Ask sends a request to a node, and waits for the response. See [cluster.Node.Request] for its timeout and errors.
func (c Call[Q, A]) Ask(ctx context.Context, n *cluster.Node, to string, q Q) (response A, err error) {
	b, err := encode(q)
	if err == nil {
		b, err = n.Request(ctx, to, byte(c), b)
	}
	if err != nil {
		return response, err
	}
	return decode[A](b)
}

// Serve registers the handler of the requests, before n runs. The handler is called concurrently, and must authorize the sender.
func (c Call[Q, A]) Serve(n *cluster.Node, handle func(ctx context.Context, from string, q Q) (A, error)) {
	n.HandleRequest(byte(c), func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		q, err := decode[Q](payload)
		if err != nil {
			return nil, err
		}
		response, err := handle(ctx, from, q)
		if err != nil {
			return nil, err
		}
		return encode(response)
	})
}

func encode(v any) ([]byte, error) {
	if b, ok := v.([]byte); ok {
		return b, nil
	}
	return json.Marshal(v)
}

func decode[T any](b []byte) (T, error) {
	var v, zero T
	if raw, ok := any(&v).(*[]byte); ok {
		*raw = b
	} else if err := json.Unmarshal(b, &v); err != nil {
		return zero, err
	}
	return v, nil
}
