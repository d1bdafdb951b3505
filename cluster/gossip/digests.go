package gossip

// Digests describes what must be equal on all directors, by subject. A director is compared only in the subjects that it lists, so one of
// an earlier version is not compared in those that it does not know.
type Digests map[string]Digest

// Digest describes one subject on one director.
type Digest struct {
	Sum string `json:"sum"` // equal if the subject is; it may be derived from secrets, and must not be shown
	// Origin is the file that defines the subject, or a few words such as "not set".
	Origin string `json:"origin"`
	// Optional is set if the cluster works as intended despite a difference.
	Optional bool `json:"optional,omitempty"`
}
