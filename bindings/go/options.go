package ratelimit

// #include "calls.h"
import "C"

import (
	"strconv"
	"time"
)

// Option is a setting of [New] and [NewFromPolicies].
type Option func(*settings) error

type settings struct {
	config    C.ratelimit_config
	named     packedStrings // the name and the value of each Set
	clock     func() uint64
	onWarning func(message string)
	// hasNamedStore is whether Set has chosen the store.
	hasNamedStore bool
}

// Set sets any option by the name that it has in every language, such as Set("deadline_ms", "200"). It is for options
// from a configuration file.
func Set(name, value string) Option {
	return func(s *settings) error {
		s.named.add(name, value)
		s.config.option_count++
		s.hasNamedStore = s.hasNamedStore || name == "store"
		return nil
	}
}

// MaxWaiters sets how many calls may wait for permits. More get [ErrTooManyWaiters]. The default is 10,000.
func MaxWaiters(count uint64) Option { return Set("max_waiters", strconv.FormatUint(count, 10)) }

// Lockout blocks a key for so long when a check of it is denied, as [Limiter.Block] does. Checks during the block do not
// extend it. If the key is an account, strangers can lock its owner out.
func Lockout(duration time.Duration) Option {
	return func(s *settings) error {
		ms, err := milliseconds("lockout_ms", duration)
		if err != nil {
			return err
		}
		return Set("lockout_ms", strconv.FormatUint(ms, 10))(s)
	}
}

// MaxIdentities sets how many keys the limiter may store. When it is full, new keys are refused ([Saturated]), and
// existing keys keep their state. The default is 100,000.
func MaxIdentities(count uint64) Option {
	return func(s *settings) error {
		s.config.max_identities = C.uint64_t(count)
		return nil
	}
}

// Clock sets the function that returns the time, for tests. Several goroutines can call it at the same time.
func Clock(now func() time.Time) Option {
	return func(s *settings) error {
		s.clock = func() uint64 {
			if ms := now().UnixMilli(); ms >= 0 {
				return uint64(ms)
			}
			// Out of range, and not the number that means the limiter's own clock.
			return uint64(C.RATELIMIT_NOW) - 1
		}
		return nil
	}
}

// Shared makes one exact limit for all processes of this machine that use the same folder, name and policies. The last
// part of the folder's path is created if it is missing. Only Linux has such limits.
func Shared(folder, name string) Option {
	return func(s *settings) error {
		s.config.path, s.config.path_length = nonNullString(folder)
		s.config.name, s.config.name_length = nonNullString(name)
		return nil
	}
}

// SharedByServer is another name of [Store].
func SharedByServer(address, name string) Option { return Store(address, name) }

// Store makes one limit for all limiters that use the same store, name and policies. The address chooses the store:
//
//	memory://                 this process
//	file:///run/app/limits    the processes of this machine
//	redis://host:6379/0       all machines that reach a Redis or Valkey server
//	cluster://a:7946,b:7946   processes that connect to each other; options follow after "?"
func Store(address, name string) Option {
	return func(s *settings) error {
		s.config.store, s.config.store_length = nonNullString(address)
		s.config.name, s.config.name_length = nonNullString(name)
		return nil
	}
}

// given returns a text that is not NULL, even if it is empty. NULL would mean that the option is not set.
func nonNullString(s string) (*C.char, C.size_t) { return text(s + "\x00"), C.size_t(len(s)) }

// StoreErrorAnswer is what a shared limiter answers if it cannot use its file or server.
type StoreErrorAnswer int32

// What a shared limiter answers if it cannot use its file or server.
const (
	// AllowOnError allows the request.
	AllowOnError StoreErrorAnswer = C.RATELIMIT_ON_STORE_ERROR_ALLOW
	// DenyOnError denies the request for a second.
	DenyOnError StoreErrorAnswer = C.RATELIMIT_ON_STORE_ERROR_DENY
	// LocalOnError decides with the same policies in memory. This process then counts alone.
	LocalOnError StoreErrorAnswer = C.RATELIMIT_ON_STORE_ERROR_LOCAL
)

// OnStoreError sets what a shared limiter answers if it cannot use its file or server, for example because there is no
// answer before the deadline. The default is AllowOnError.
func OnStoreError(answer StoreErrorAnswer) Option {
	return func(s *settings) error {
		s.config.on_store_error = C.int32_t(answer)
		return nil
	}
}

// Deadline sets how long a call of a shared limiter may wait for the server or for another process. The default is
// one second.
func Deadline(wait time.Duration) Option {
	return func(s *settings) error {
		ms, err := milliseconds("deadline_ms", wait)
		s.config.deadline_ms = C.uint64_t(ms)
		return err
	}
}

// RefusalMemory sets how long a key that a server or a cluster has denied is denied without asking again. The default
// is one second.
func RefusalMemory(duration time.Duration) Option {
	return func(s *settings) error {
		ms, err := milliseconds("refusal_memory_ms", duration)
		s.config.refusal_memory_ms = C.uint64_t(ms)
		return err
	}
}

// OnWarning sets the function that receives the limiter's warnings, such as a store that cannot be used. The default is
// the function of [SetWarningHandler]. It can be called on any goroutine, and must not panic.
func OnWarning(function func(message string)) Option {
	return func(s *settings) error {
		s.onWarning = function
		return nil
	}
}
