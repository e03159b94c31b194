package transport

import (
	"reflect"
	"strings"
	"testing"
)

func TestEndpointForms(t *testing.T) {
	for text, want := range map[string]Endpoint{
		"10.0.0.1:7501":      {Address: "10.0.0.1:7501"},
		"10.0.0.1":           {Address: "10.0.0.1:7500"},
		"node_1:7400":        {Address: "node_1:7400", HTTP: true},
		"LOCALHOST":          {Address: "LOCALHOST:7500"},
		"db.example.org.":    {Address: "db.example.org.:7500"},
		"::1":                {Address: "[::1]:7500"},
		"::1:7501":           {Address: "[::1]:7501"},
		"fe80::1:2":          {Address: "[fe80::1:2]:7500"},
		"[fe80::1%eth0]:80":  {Address: "[fe80::1%eth0]:80"},
		"tcp://node-1:7400":  {Address: "node-1:7400", Plaintext: true},
		"tls://node-1":       {Address: "node-1:7500", TLS: true},
		"HTTP://node-1/":     {Address: "node-1:7400", HTTP: true, Plaintext: true},
		"https://[::1]:0443": {Address: "[::1]:443", HTTP: true, TLS: true},
	} {
		if got, err := ParseEndpoints(text); err != nil || !reflect.DeepEqual(got, []Endpoint{want}) {
			t.Errorf("%q: got %+v, %v", text, got, err)
		}
	}
}

func TestPastedEndpointLists(t *testing.T) {
	got, err := ParseEndpoints("\ufeff\"a:1\", \u201cb:2\u201d;\r\n'c:3'\u00a0")
	if want := []Endpoint{{Address: "a:1"}, {Address: "b:2"}, {Address: "c:3"}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v", got, err)
	}
}

func TestInvalidEndpoints(t *testing.T) {
	for text, want := range map[string]string{
		" , ":                      "the list is empty",
		strings.Repeat("a:1,", 33): "at most 32",
		"tls://a:1,http://b":       "cannot mix TLS",
		"redis://a:1":              `"redis://a:1" has an unknown scheme`,
		"http://a/cluster":         "must not contain a path",
		":7500":                    "has no host",
		"tcp://":                   "has no host",
		"node-1":                   "has no port; try node-1:7500",
		"a:0":                      "invalid port",
		"a:65536":                  "invalid port",
		"a:":                       "invalid port",
		"[::1]:+80":                "invalid port",
		"10.0.0.256:1":             "not a valid address",
		"a..b:1":                   "not a valid address",
		"user@a:1":                 "not a valid address",
		"[::1":                     "not a valid address",
		"[a]:1":                    "not a valid address",
		"a:1:2":                    "not a valid address",
	} {
		if _, err := ParseEndpoints(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestDefaultEndpoints(t *testing.T) {
	for listening, want := range map[string]string{
		"":                              "127.0.0.1:7500",
		"127.0.0.1:7500 127.0.0.1:7501": "127.0.0.1:7500",
		"127.0.0.1:7503":                "127.0.0.1:7501,127.0.0.1:7502,127.0.0.1:7503",
	} {
		listening := listening
		if got := DefaultEndpoints(func(address string) bool { return strings.Contains(listening, address) }); got != want {
			t.Errorf("with %q in use: got %q", listening, got)
		}
	}
}

func FuzzParseEndpoints(f *testing.F) {
	f.Add("tls://[fe80::1%eth0]:7500/, ::1:7501 a.b")
	f.Fuzz(func(t *testing.T, list string) {
		endpoints, _ := ParseEndpoints(list)
		for _, endpoint := range endpoints {
			if again, err := ParseEndpoints(endpoint.Address); err != nil || again[0].Address != endpoint.Address {
				t.Fatalf("%q became %+v, %v", endpoint.Address, again, err)
			}
		}
	})
}
