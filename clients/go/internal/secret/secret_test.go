package secret

import (
	"strings"
	"testing"
)

func TestParseToken(t *testing.T) {
	for text, want := range map[string]string{"\ufeff app.a#'=\r\n": "app.a#'=", " \n": ""} {
		if got, err := ParseToken(text); got != want || err != nil {
			t.Errorf("%q became %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"'app.abc'", "Bearer app.abc", "RUKUN_TOKEN=app.abc", "app.abc\x00"} {
		if _, err := ParseToken(text); err == nil || strings.Contains(err.Error(), "abc") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestMask(t *testing.T) {
	secret := strings.Repeat("abcdefghij234", 4)
	const commit = "lock deploy.0123456789abcdef0123456789abcdef01234567"
	for text, want := range map[string]string{
		"host app." + secret + ":7500": "host app." + strings.Repeat("*", 52) + ":7500",
		secret:                         strings.Repeat("*", 52),
		"app." + secret[:24]:           "app." + strings.Repeat("*", 24),
		"docs.internationalization":    "docs.internationalization",
		commit:                         commit,
	} {
		if got := Mask(text); got != want {
			t.Errorf("%q became %q", text, got)
		}
	}
}
