package notify

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"time"
)

// MaxText limits the text of an event, in bytes. Longer texts are truncated.
const MaxText = 4 << 10

// TimeFormat is RFC 3339 in UTC, with all nanoseconds.
const TimeFormat = "2006-01-02T15:04:05.000000000Z"

// States of an incident.
const (
	Open     = "open"
	Worse    = "worse"
	Resolved = "resolved"
)

// Event is an event as sinks receive it.
type Event struct {
	ID       string    // unique, and the same for each attempt
	Time     time.Time // when it happened
	Director string    // name of the reporting director
	Cluster  string    // its label; "" for a standalone director
	Kind     string    // one of the kinds of package sink
	Level    slog.Level
	Text     string
	// The names of the affected objects.
	Group, Service, Server string
	State                  string // the new state of the affected object, such as up, down, active
	Sink                   string // for kind notify: the sink in question, which does not receive the event
	Key                    string // for kind incident: the same in all events of an incident, on every director
	Repeated               bool   // for kind incident: another director has sent it before it failed
	// Peak is the highest level that a resolved incident had, and is not sent. Sinks for that level also receive the end.
	Peak slog.Level
	// Requeued is set if a pager has queued the same message before, so that its first attempt is a retry. It is not sent.
	Requeued bool
	// Mark is for the functions of [Options], and is not sent.
	Mark any
}

// LevelWord returns the level of an event as written in files and sent to sinks: info, warn or error.
func LevelWord(l slog.Level) string {
	switch {
	case l >= slog.LevelError:
		return "error"
	case l >= slog.LevelWarn:
		return "warn"
	}
	return "info"
}

// field is an element of an event with its JSON name. In capitals, and with the prefix DROVER_EVENT_, that is also the name of an environment variable.
type field struct{ name, value string }

// fields returns the fields of an event that are not empty, in the order of the documentation.
func (e *Event) fields() []field {
	all := []field{
		{"id", e.ID}, {"time", e.Time.UTC().Format(TimeFormat)}, {"director", e.Director}, {"cluster", e.Cluster},
		{"kind", e.Kind}, {"level", LevelWord(e.Level)}, {"text", e.Text},
		{"group", e.Group}, {"service", e.Service}, {"server", e.Server}, {"state", e.State}, {"sink", e.Sink}, {"key", e.Key},
	}
	if e.Repeated {
		all = append(all, field{"repeated", "true"})
	}
	out := all[:0]
	for _, f := range all {
		if f.value != "" {
			out = append(out, f)
		}
	}
	return out
}

// MarshalJSON implements [json.Marshaler]: one object, whose values are all strings.
func (e *Event) MarshalJSON() ([]byte, error) {
	b := []byte{'{'}
	for i, f := range e.fields() {
		if i > 0 {
			b = append(b, ',')
		}
		v, err := json.Marshal(f.value)
		if err != nil {
			return nil, err
		}
		b = append(append(append(b, '"'), f.name...), '"', ':')
		b = append(b, v...)
	}
	return append(b, '}'), nil
}

// origin returns the cluster and the director of an event, for people.
func (e *Event) origin() string { return cmp.Or(e.Cluster, "drover") + "/" + e.Director }
