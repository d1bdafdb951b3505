package tickets

// Observation is the result of asking a server for a ticket. The zero value means that it has used the expected key.
type Observation struct {
	// Pending is set if it still uses other keys, shortly after its reload.
	Pending bool
	// Unverified is the reason why its key cannot be observed.
	Unverified string
}

// Name returns the part of the key with which the tickets of nginx, HAProxy and Apache begin. It is not secret.
func (k Key) Name() []byte {
	const size = 16
	return k.b[:size:size]
}
