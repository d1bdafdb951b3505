package notify

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

func TestWhetherAWebhookMayHaveAnEvent(t *testing.T) {
	attempt, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status, err := strconv.Atoi(r.URL.Path[1:]); err == nil {
			w.WriteHeader(status)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		giveUp()
		<-r.Context().Done()
	}))
	defer server.Close()
	check := func(ctx context.Context, url string, want Outcome) {
		t.Helper()
		if err := try(ctx, time.Minute, newWebhook(&notifyconf.Webhook{URL: url}, ""), []*Event{{}}); outcomeOf(err) != want {
			t.Errorf("%s: %v has the outcome %d, want %d", url, err, outcomeOf(err), want)
		}
	}
	for status, want := range map[string]Outcome{"204": Accepted, "404": Unconfirmed, "500": Unconfirmed, "504": Unconfirmed,
		"301": Undelivered, "408": Undelivered, "429": Undelivered, "502": Undelivered, "503": Undelivered} {
		check(t.Context(), server.URL+"/"+status, want)
	}
	check(attempt, server.URL+"/silent", Unconfirmed)
	server.Close()
	check(t.Context(), server.URL, Undelivered)
}

func TestWhetherAScriptMayHaveSentAnEvent(t *testing.T) {
	for _, c := range []struct {
		command string
		want    Outcome
	}{{"echo sent; exit 1", Unconfirmed}, {"kill -9 $$", Unconfirmed}, {"echo refused; exit 7", Undelivered}, {"exit 75", Undelivered}} {
		if err := try(t.Context(), time.Minute, shell(t, c.command), []*Event{{}}); outcomeOf(err) != c.want {
			t.Errorf("%q: %v has the outcome %d, want %d", c.command, err, outcomeOf(err), c.want)
		}
	}
}

func TestUnconfirmedIncidentGoesBackToItsPager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sms := &fake{answer: func(context.Context, []*Event) error { return &unconfirmedError{errors.New("exit status 1")} }}
		outcomes := make(chan Outcome, 10)
		w := start(t, Options{Finished: func(_ string, _ *Event, o Outcome) { outcomes <- o }}, map[string]*fake{"sms": sms},
			plainSink("sms", func(s *notifyconf.Sink) { s.Events = []string{notifyconf.Incident} }))
		defer w.stop()
		for range 2 {
			w.AddTo("sms", Event{Kind: notifyconf.Incident, Time: time.Now()})
		}
		synctest.Wait()
		if len(outcomes) != 2 || <-outcomes != Unconfirmed {
			t.Error("the second message has waited, or the first has another outcome")
		}
		time.Sleep(time.Hour)
		if st := w.sinkStatus("sms"); sms.tries() != 2 || st.Dropped > 0 || st.Failing.IsZero() {
			t.Errorf("after %d attempts, the sink has %+v", sms.tries(), st)
		}
	})
}
