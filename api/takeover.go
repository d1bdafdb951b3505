package api

// TryTakeoverFlag makes drover-director compare a specification on its standard input with this host, and print a [TakeoverTrial].
const TryTakeoverFlag = "try-takeover"

// TakeoverTrial is the result of comparing what a director would serve with what its host serves now.
type TakeoverTrial struct {
	Differences []TakeoverDifference `json:"differences"`
	// Servers and VIPs count those that agree; a server counts once for each service.
	Servers int `json:"servers"`
	VIPs    int `json:"vips"`
}

// TakeoverDifference is something that a takeover would change.
type TakeoverDifference struct {
	Name     string `json:"name"` // for drover plan --accept, such as server/tcp-80/10.0.0.11
	Text     string `json:"text"`
	Accepted bool   `json:"accepted"`
}
