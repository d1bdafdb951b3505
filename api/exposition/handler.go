package exposition

import (
	"bufio"
	"compress/gzip"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// maxScrapes limits the scrapes that collect at the same time.
const maxScrapes = 4

// Handler serves the metrics of a registry, followed by those that collect adds. limit returns how long both may take.
func Handler(registry prometheus.Gatherer, collect func(context.Context, *Set), limit func() time.Duration) http.Handler {
	running := make(chan struct{}, maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case running <- struct{}{}:
		default:
			http.Error(w, fmt.Sprintf("%d scrapes are in progress, which is the limit", maxScrapes), http.StatusServiceUnavailable)
			return
		}
		var gathered []*dto.MetricFamily
		var set Set
		done, timeout := make(chan struct{}), limit()
		go func() {
			var both sync.WaitGroup
			both.Go(func() { gathered, _ = registry.Gather() }) // after an error, it still returns the other metrics
			collect(r.Context(), &set)
			both.Wait()
			<-running
			close(done)
		}()
		select {
		case <-done:
			respond(w, r, gathered, &set)
		case <-time.After(timeout):
			http.Error(w, fmt.Sprintf("the metrics were not collected within %s", timeout), http.StatusServiceUnavailable)
		}
	})
}

// respond ignores errors, which only mean that the client has disconnected.
func respond(w http.ResponseWriter, r *http.Request, gathered []*dto.MetricFamily, set *Set) {
	w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain)))
	out := bufio.NewWriterSize(w, 64<<10)
	if acceptsGzip(r.Header.Get("Accept-Encoding")) {
		w.Header().Set("Content-Encoding", "gzip")
		z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		defer z.Close()
		out.Reset(z)
	}
	for _, f := range gathered {
		_, _ = expfmt.MetricFamilyToText(out, f)
	}
	set.write(out)
	_ = out.Flush()
}

func acceptsGzip(header string) bool {
	for coding := range strings.SplitSeq(strings.ReplaceAll(header, " ", ""), ",") {
		if name, weight, weighted := strings.Cut(coding, ";q="); name == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64)
			return !weighted || q > 0
		}
	}
	return false
}
