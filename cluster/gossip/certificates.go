package gossip

// Certificates is announced in a replicated record by each distributor with certificates from ACME servers. The record does not contain keys.
type Certificates struct {
	State  uint64   `json:"state"`  // changes whenever the distributor's certificates change
	Serves []uint64 `json:"serves"` // hashes of the identifiers of its certificates, sorted
}

// CertificatesRequest requests the certificates of a distributor, or makes it respond to a challenge.
type CertificatesRequest struct {
	IDs       []string         `json:"ids,omitempty"`
	Have      map[string]int64 `json:"have,omitempty"` // versions that the sender has
	Challenge []byte           `json:"challenge,omitempty"`
	Over      bool             `json:"over,omitempty"` // stop responding
}
