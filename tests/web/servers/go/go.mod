module server

go 1.19

require ratelimit v0.0.0

replace ratelimit => ../../../../bindings/go
