module check

go 1.19

require (
	golang.org/x/time v0.3.0
	ratelimit v0.0.0
)

replace ratelimit => ../../bindings/go

// From the package golang-golang-x-time-dev of Debian.
replace golang.org/x/time => /usr/share/gocode/src/golang.org/x/time
