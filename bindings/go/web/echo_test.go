package web_test

import (
	"net/http"
	"net/http/httptest"
	"ratelimit/web"
	"testing"
)

// echoResponse has the hook of Echo's Response.
type echoResponse struct {
	http.ResponseWriter
	hooks []func()
}

func (r *echoResponse) Before(hook func()) { r.hooks = append(r.hooks, hook) }

func (r *echoResponse) WriteHeader(status int) {
	for _, hook := range r.hooks {
		hook()
	}
	r.ResponseWriter.WriteHeader(status)
}

// gzipWriter hides the hook, as the writer of Echo 5's Gzip does.
type gzipWriter struct{ http.ResponseWriter }

func (w gzipWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func TestOnlyAStatusThatEchoWritesPastOurWriterRevokesEveryRefund(t *testing.T) {
	for _, each := range []struct {
		write     string
		asked     []int
		remaining uint32
	}{
		{"never", []int{200}, 9},
		{"in the handler", []int{204}, 9},
		{"late", []int{200, 204}, 9},
		{"past our writer", []int{200}, 8},
	} {
		t.Run(each.write, func(t *testing.T) {
			var asked []int
			limit, limiter := limited(t, "9/day", web.Options{Key: ada, RefundIf: func(status int) bool {
				asked = append(asked, status)
				return true
			}})
			echo := &echoResponse{ResponseWriter: httptest.NewRecorder()}
			var ours http.ResponseWriter
			limit.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				ours = w
				if each.write == "in the handler" {
					w.WriteHeader(http.StatusNoContent)
				}
			})).ServeHTTP(gzipWriter{echo}, httptest.NewRequest("POST", "/", nil))
			switch each.write {
			case "late":
				ours.WriteHeader(http.StatusNoContent)
			case "past our writer":
				echo.WriteHeader(http.StatusUnauthorized)
			}
			expect(t, asked, each.asked)
			expect(t, limiter.Remaining("ada"), each.remaining)
		})
	}
}
