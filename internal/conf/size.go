package conf

// WithinSizeLimits reports whether a document without aliases is certain to meet the limits that apply to it as a whole. Callers that
// parse only parts of a document must check this, as the parts can meet the limits although the document does not.
func WithinSizeLimits(content []byte) bool {
	return len(content) <= min(MaxWords, maxNodes) && tabs(content) == nil && signs(content) == nil
}
