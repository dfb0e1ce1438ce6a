package web

import "net/http"

// watchEcho has Echo notify the exchange before it writes a status to w, or to a writer that w wraps. It does
// nothing for a writer without Echo's method.
//
// Echo writes a handler's error after its middleware has returned. By then, Echo 5's Gzip has restored an earlier
// writer, so that status bypasses ours.
func watchEcho(w http.ResponseWriter, e *exchange) {
	for {
		if response, isEcho := w.(interface{ Before(func()) }); isEcho {
			response.Before(e.finishUnseen)
		}
		wrapper, isWrapper := w.(interface{ Unwrap() http.ResponseWriter })
		if !isWrapper {
			return
		}
		w = wrapper.Unwrap()
	}
}
