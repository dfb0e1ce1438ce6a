package web

import (
	"net/http"
	"strings"
)

// isPreflight returns whether a request is a CORS preflight as browsers send it: without a body or credentials.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && hasHeader(r, "Origin") && hasHeader(r, "Access-Control-Request-Method") &&
		!hasHeader(r, "Cookie") && !hasHeader(r, "Authorization") && !announcesBody(r)
}

func announcesBody(r *http.Request) bool {
	// The server moves Transfer-Encoding out of the headers, but an adapter that builds requests may leave it there.
	if len(r.TransferEncoding) > 0 || hasHeader(r, "Transfer-Encoding") || hasHeader(r, "Content-Type") {
		return true
	}
	for _, length := range r.Header.Values("Content-Length") {
		if strings.Trim(length, "0") != "" {
			return true
		}
	}
	// In HTTP/2, an unknown length means that the stream stays open after the headers.
	return r.ContentLength > 0 || r.ContentLength < 0 && r.ProtoMajor == 2
}

// hasHeader returns whether any line of a header has a value.
func hasHeader(r *http.Request, name string) bool {
	for _, value := range r.Header.Values(name) {
		if value != "" {
			return true
		}
	}
	return false
}
