package api

import "encoding/json"

// Plan requests the changes that a director would make with another file.
type Plan struct {
	Content    string `json:"content" doc:"The VIPs and services, as YAML text. Required unless replicated is set."`
	Replicated bool   `json:"replicated" doc:"Use the specification in force instead of content."`
	Ownership  string `json:"ownership" doc:"The value of director: ownership. Default: listed." enum:",listed,all"`
}

// Planned is the response to a Plan, for programs and for people.
type Planned struct {
	Plan json.RawMessage `json:"plan"`
	Text string          `json:"text"`
}
