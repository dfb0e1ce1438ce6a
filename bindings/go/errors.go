package ratelimit

// #include "calls.h"
import "C"

import (
	"fmt"
	"time"
)

// Code is the kind of an error. Its number is the same in every language. Compare with errors.Is:
//
//	if errors.Is(err, ratelimit.ErrPolicySyntax) {
type Code int32

// The kinds of errors. The C header describes each.
const (
	ErrOutOfRange           Code = C.RATELIMIT_OUT_OF_RANGE
	ErrNotWholeMilliseconds Code = C.RATELIMIT_NOT_WHOLE_MILLISECONDS
	ErrBucketTooLarge       Code = C.RATELIMIT_BUCKET_TOO_LARGE
	ErrSlidingLogTooLong    Code = C.RATELIMIT_SLIDING_LOG_TOO_LONG
	ErrPolicyCount          Code = C.RATELIMIT_POLICY_COUNT
	ErrPolicySyntax         Code = C.RATELIMIT_POLICY_SYNTAX
	ErrMalformed            Code = C.RATELIMIT_MALFORMED
	ErrDamaged              Code = C.RATELIMIT_DAMAGED
	ErrNewerVersion         Code = C.RATELIMIT_NEWER_VERSION
	ErrTooManyKeys          Code = C.RATELIMIT_TOO_MANY_KEYS
	ErrUnknownValue         Code = C.RATELIMIT_UNKNOWN_VALUE
	ErrClosed               Code = C.RATELIMIT_CLOSED
	ErrTooManyWaiters       Code = C.RATELIMIT_TOO_MANY_WAITERS
	ErrPanicked             Code = C.RATELIMIT_PANICKED
	ErrUnsupported          Code = C.RATELIMIT_UNSUPPORTED
	ErrFile                 Code = C.RATELIMIT_FILE_ERROR
	ErrForeignFile          Code = C.RATELIMIT_FOREIGN_FILE
	ErrFileInUse            Code = C.RATELIMIT_FILE_IN_USE
	ErrNotReady             Code = C.RATELIMIT_NOT_READY

	errBufferTooSmall Code = C.RATELIMIT_BUFFER_TOO_SMALL
)

// Error returns a short description of this kind of error.
func (c Code) Error() string {
	return C.GoString(C.ratelimit_status_text(C.int32_t(c)))
}

// Error reports an invalid argument or a failed call. A denied request is not an error: see [Decision]. Get the details
// with errors.As:
//
//	var wrong *ratelimit.Error
//	if errors.As(err, &wrong) {
//		log.Print(wrong.Field, wrong.Offset)
type Error struct {
	// Code is the kind of the error.
	Code Code
	// Field is the name of the invalid argument or option, the same in every language. It can be empty.
	Field string
	// Offset is the byte offset of the error in a policy string, or -1 if the error is not about one.
	Offset int
	// Message names the field, its value and what is allowed.
	Message string
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the code, for errors.Is.
func (e *Error) Unwrap() error { return e.Code }

// takeError converts a C error to a Go error, and frees it.
func takeError(failed *C.go_error) error {
	if failed == nil {
		return nil
	}
	defer C.free(pointer(failed))
	offset := -1
	if failed.offset != C.RATELIMIT_NO_OFFSET {
		offset = int(failed.offset)
	}
	return &Error{Code(failed.status), C.GoString(failed.field), offset, C.GoString(failed.message)}
}

// newError creates an error for a condition that the Go code detects itself.
func newError(code Code) error {
	return &Error{Code: code, Offset: -1, Message: code.Error()}
}

// milliseconds converts a duration. It rejects negative ones here, because the C API takes unsigned numbers.
func milliseconds(field string, duration time.Duration) (uint64, error) {
	if duration < 0 {
		return 0, &Error{ErrOutOfRange, field, -1, fmt.Sprintf("%s is %s, must not be negative", field, duration)}
	}
	if duration%time.Millisecond != 0 {
		message := fmt.Sprintf("%s is %d ns, must be whole milliseconds", field, duration.Nanoseconds())
		return 0, &Error{ErrNotWholeMilliseconds, field, -1, message}
	}
	return uint64(duration / time.Millisecond), nil
}
