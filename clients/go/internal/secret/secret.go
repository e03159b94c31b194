// Package secret validates access tokens and keeps them out of error messages.
package secret

import (
	"errors"
	"strings"
)

// Spaces are the characters that are ignored around a token or a path.
const Spaces = " \t\r\n"

// ParseToken removes a UTF-8 byte order mark and surrounding white space. The result may be empty.
// An error continues a sentence that starts with the setting or file, and never quotes the text.
func ParseToken(text string) (string, error) {
	token := strings.Trim(strings.TrimPrefix(text, "\ufeff"), Spaces)
	isInvisible := func(r rune) bool { return r > '~' || r < ' ' && !strings.ContainsRune(Spaces, r) }
	switch {
	case strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff"):
		return "", errors.New("is UTF-16; save it as UTF-8")
	case strings.IndexFunc(token, isInvisible) >= 0:
		return "", errors.New("has a control or non-ASCII character; save only the token, as UTF-8")
	case strings.ContainsAny(token, Spaces) || strings.IndexAny(token, "#\"'`") == 0 ||
		strings.HasPrefix(token, "RUKUN_TOKEN="):
		return "", errors.New("must contain exactly one token, without comments, quotes or a prefix")
	}
	return token, nil
}

// Mask replaces everything that looks like the secret part of a token with asterisks.
func Mask(text string) string {
	masked := []byte(text)
	for start := 0; start < len(text); start++ {
		end := start
		for end < len(text) && isAlphanumeric(text[end]) {
			end++
		}
		if isSecret(text[start:end], start > 0 && text[start-1] == '.') {
			copy(masked[start:], strings.Repeat("*", end-start))
		}
		start = end
	}
	return string(masked)
}

func isDigit(b byte) bool        { return b >= '0' && b <= '9' }
func isBase32(b byte) bool       { return b >= 'a' && b <= 'z' || b >= '2' && b <= '7' }
func isAlphanumeric(b byte) bool { return isDigit(b) || b|0x20 >= 'a' && b|0x20 <= 'z' }

// isSecret judges a run of letters and digits. A token is a name, a dot and 52 base32 digits, so
// a shorter run is suspicious only after a dot.
func isSecret(word string, followsDot bool) bool {
	if len(word) < 20 {
		return false
	}
	var seen [128]bool
	distinct, run, longestRun, hasInnerDigit := 0, 0, 0, false
	for i := 0; i < len(word); i++ {
		if !seen[word[i]] {
			seen[word[i]] = true
			distinct++
		}
		if run++; !isBase32(word[i]) {
			run = 0
		}
		if run > longestRun {
			longestRun = run
		}
		hasInnerDigit = hasInnerDigit || i > 0 && isDigit(word[i-1]) && !isDigit(word[i])
	}
	if distinct < 10 {
		return false
	}
	if !followsDot {
		return longestRun >= 52
	}
	return longestRun >= 32 || len(word) >= 48 || longestRun == len(word) && hasInnerDigit
}
