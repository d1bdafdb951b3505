package agent

import (
	"encoding/json"
	"fmt"
	"reflect"
	"sync"

	"github.com/drover-lb/drover/cluster/gossip"
)

// maxHeartbeat limits the size of a heartbeat, in bytes.
const maxHeartbeat = 1000

// heartbeatEncoder encodes heartbeats, of which most differ from the last one only in their time. The zero value is ready.
type heartbeatEncoder struct {
	mu   sync.Mutex       // guards the following fields
	last gossip.Heartbeat // without Sent
	text []byte           // of last; see [gossip.CutSent]
}

// encode returns the message for a heartbeat. What b refers to must not be modified later.
func (e *heartbeatEncoder) encode(b gossip.Heartbeat) ([]byte, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	timeless := b
	timeless.Sent = 0
	if e.text != nil && reflect.DeepEqual(&timeless, &e.last) {
		return fmt.Appendf(nil, `%s,"sent":%d}`, e.text, b.Sent), nil
	}
	message, err := json.Marshal(b)
	if err != nil || len(message) > maxHeartbeat {
		b.Down, b.DownInRecord = nil, true
		message, err = json.Marshal(b)
	}
	e.last = timeless
	e.text, _ = gossip.CutSent(message)
	return message, err
}
