package secret

import (
	"strings"
	"testing"
)

func TestTrimToken(t *testing.T) {
	for _, pasted := range []string{
		"app.abc", " 'app.abc'\r\n", "\ufeffapp.abc", "Authorization: bearer app.abc", `export RUKUN_TOKEN="app.abc"`,
	} {
		if got := TrimToken(pasted); got != "app.abc" {
			t.Errorf("%q became %q", pasted, got)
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
