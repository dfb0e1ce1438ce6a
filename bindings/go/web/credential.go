package web

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// credentialKey returns the key for a credential header's value, as the core's credential_key does.
func credentialKey(value string) string {
	digest := sha256.Sum256([]byte(usualSpelling(value)))
	return hex.EncodeToString(digest[:])
}

// usualSpelling keeps the spellings of a scheme that authentication accepts from evading a limit or a block.
func usualSpelling(value string) string {
	end := strings.IndexAny(value, " \t=")
	// A bare token has no scheme, nor has a cookie, whose first word has "=".
	if end < 0 || value[end] == '=' {
		return value
	}
	return usualCase(value[:end]) + " " + strings.TrimLeft(value[end:], " \t")
}

func usualCase(scheme string) string {
	for _, usual := range [...]string{"Bearer", "Basic"} {
		// EqualFold alone would also accept the long s of Unicode.
		if len(scheme) == len(usual) && strings.EqualFold(scheme, usual) {
			return usual
		}
	}
	return scheme
}
