package acme

import "time"

// formerCertificates returns for each name the identifier of the unexpired certificate of earlier settings that was in use last. Others
// may come from a server that was only tried, such as one for staging. mu is held.
func (m *Manager) formerCertificates() map[string]string {
	out := map[string]string{}
	for id, e := range m.state {
		name := nameOf(id)
		_, wanted := m.wants[id]
		if leaf := m.leaf(id, name); !wanted && leaf != nil && time.Now().Before(leaf.NotAfter) && e.Updated >= m.state[out[name]].Updated {
			out[name] = id
		}
	}
	return out
}

// markResumed gives a new version to the stored certificates that are in use again, and reports whether there are any. mu is held.
func (m *Manager) markResumed() (changed bool) {
	former := m.formerCertificates()
	for id, w := range m.wants {
		if m.pair(id, w.name) != nil && m.state[id].Updated < m.state[former[w.name]].Updated {
			m.change(id, func(*Entry) {})
			changed = true
		}
	}
	return changed
}
