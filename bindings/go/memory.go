package ratelimit

// #include "calls.h"
import "C"

import "unsafe"

// text returns the address of a string's bytes. The library reads them only during the call.
func text(s string) *C.char { return *(**C.char)(unsafe.Pointer(&s)) }

// first returns the address of a slice's first element, or nil.
func first[T any](items []T) *T {
	if len(items) == 0 {
		return nil
	}
	return &items[0]
}

func pointer[T any](to *T) unsafe.Pointer { return unsafe.Pointer(to) }

// packedStrings holds several strings in one buffer, because cgo forbids passing Go memory that contains Go pointers.
type packedStrings struct {
	bytes   []byte
	lengths []C.size_t
}

func flatten(list []string) packedStrings {
	size := 0
	for _, item := range list {
		size += len(item)
	}
	all := packedStrings{make([]byte, 0, size), make([]C.size_t, 0, len(list))}
	all.add(list...)
	return all
}

func (t *packedStrings) start() *C.char { return (*C.char)(pointer(first(t.bytes))) }

func (t *packedStrings) add(list ...string) {
	for _, item := range list {
		t.bytes = append(t.bytes, item...)
		t.lengths = append(t.lengths, C.size_t(len(item)))
	}
}
