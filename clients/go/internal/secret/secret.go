// Package secret cleans up pasted access tokens and keeps them out of error messages.
package secret

import "strings"

// pastedPrefixes can precede a token that was copied from a header, a shell or a text file.
var pastedPrefixes = []string{
	"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff", "Authorization:", "Bearer ", "export ", "set ", "RUKUN_TOKEN=",
}

// TrimToken removes the spaces, quotes and prefixes around a pasted token.
func TrimToken(token string) string {
	token = TrimQuotes(token)
	for _, prefix := range pastedPrefixes {
		if len(token) >= len(prefix) && strings.EqualFold(token[:len(prefix)], prefix) {
			return TrimToken(token[len(prefix):])
		}
	}
	return token
}

// TrimQuotes removes leading and trailing spaces, control characters and quotes.
func TrimQuotes(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return r <= ' ' || r == '"' || r == '\'' || r == '`' })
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
