package api

import "testing"

func TestPath(t *testing.T) {
	for want, got := range map[string]string{
		"/v1/history":                         GetHistory.Path(With("name", "")),
		"/v1/cluster?tables=false":            GetCluster.Path(WithoutTables),
		"/v1/events?after=a%26b&wait=1s":      GetEvents.Path(With("wait", "1s"), With("after", "a&b")),
		"/v1/sources/a%2Fb%3F/history/1.2":    GetSourceVersion.Path(With("version", "1.2"), With("name", "a/b?")),
		"/v1/sources/%7Bversion%7D/history/1": GetSourceVersion.Path(With("name", "{version}"), With("version", "1")),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
