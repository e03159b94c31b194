package main

import (
	"encoding/hex"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"rukun.invalid/rukun"
)

// command has the fields of all commands and control messages. It uses a pointer where an absent
// field differs from zero.
type command struct {
	ID, Target, Client, Lock int
	Op, Job, Name, Key       string
	Fail                     *string
	Value                    value
	WaitMs                   *millis `json:"wait_ms"`
	StaleMs                  millis  `json:"stale_ms"`
	StaleIfErrorMs           millis  `json:"stale_if_error_ms"`
	TTLMs                    millis  `json:"ttl_ms"`
	Priority                 int
	Fence                    int64
	To                       *string

	Endpoints, Token, CA, Cert *string
	Cluster                    string
	TokenFile                  string `json:"token_file"`
	DeadlineMs                 millis `json:"deadline_ms"`
	StaleReads                 bool   `json:"stale_reads"`
	SessionTTLMs               millis `json:"session_ttl_ms"`
	Method, Fields             string

	Owner, Election   string
	Shared, Reentrant bool
	Vacancies, Force  bool
	Limit             limit
	Names             []string
	SharedNames       []string `json:"shared_names"`
	LeaseMs           millis   `json:"lease_ms"`
	MaxHoldMs         millis   `json:"max_hold_ms"`

	Topic, Group, Tenant, Unique, Reason string
	Topics                               []string
	Data                                 value
	Items                                []value
	Headers                              map[string]string
	Filter                               rukun.Filter
	PublishID                            string `json:"publish_id"`
	DelayMs                              millis `json:"delay_ms"`
	VisibilityMs                         millis `json:"visibility_ms"`
	Max, Count, Concurrency              int
	Keepalive                            bool
	MessageID                            string  `json:"message_id"`
	OnError                              bool    `json:"on_error"`
	TimeoutMs                            millis  `json:"timeout_ms"`
	SnoozeMs                             *millis `json:"snooze_ms"`
	Publish                              []struct {
		Topic, Jobset, Unique, Tenant string
		Replace                       bool
		Data                          value
	}

	By            string
	Dead, Replace bool
	Finished      bool
	DelayMaxMs    millis  `json:"delay_max_ms"`
	ForMs         *millis `json:"for_ms"`
	InFlightMax   int64   `json:"in_flight_max"`
	RateMax       int64   `json:"rate_max"`
	RatePeriodMs  millis  `json:"rate_period_ms"`

	Middleware []string
	Atomic     *bool
	Own        []struct {
		Topic, ID, Unique string
		Replace           bool
		Priority          int
	}

	Deaf, Detailed, Quick, Echo bool
	Crash, Panic, Stopped       bool
	BadOptions                  bool   `json:"bad_options"`
	ShutdownMs                  millis `json:"shutdown_ms"`
	DeliveriesMax               int    `json:"deliveries_max"`
	HungHandlersMax             int    `json:"hung_handlers_max"`
	KeyField                    string `json:"key_field"`
	KeyByData                   bool   `json:"key_by_data"`
	AbortTo                     string `json:"abort_to"`
	State                       string
	WaitForSet                  *command `json:"wait_for_set"`
	Optional                    bool
	Submit                      []*command
	Verify                      *bool
	Jobset                      string
	WaitFor                     *command `json:"wait_for"`
	OnFull                      string   `json:"on_full"`

	Cron, Timezone, Prefix string
	EveryMs                millis `json:"every_ms"`
	PerMs                  millis `json:"per_ms"`
	Rate, Burst            int64
	Cost                   *int64

	Cache      string
	Delta      value
	IfVersion  *int64 `json:"if_version"`
	IfAbsent   bool   `json:"if_absent"`
	Keys, Tags []string
}

func (c *command) client() *rukun.Client { return clients.get(c.Client) }

// optionsOf repeats the options if the command asks for bad ones. A function accepts only one set.
func optionsOf[T any](c *command, options T) []T {
	if c.BadOptions {
		return []T{options, options}
	}
	return []T{options}
}

// limit is the number of a semaphore's holders, or the rate limit of a handler.
type limit struct {
	holders int
	rate    *command
}

func (l *limit) UnmarshalJSON(data []byte) error {
	if data[0] == '{' {
		return json.Unmarshal(data, &l.rate)
	}
	return json.Unmarshal(data, &l.holders)
}

type millis int64

func (m millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

// value is a user value as an application would pass it to the SDK.
type value struct{ native any }

// UnmarshalJSON reads {"json": TEXT}, {"bytes": HEX}, or the plain string of a campaign.
func (v *value) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		return json.Unmarshal(data, &v.native)
	}
	var form struct {
		JSON, Bytes *string
		Unencodable bool
	}
	err := json.Unmarshal(data, &form)
	switch {
	case err != nil:
	case form.Unencodable:
		v.native = make(chan int)
	case form.Bytes != nil:
		v.native, err = hex.DecodeString(*form.Bytes)
	default:
		v.native, err = parseJSON(*form.JSON)
	}
	return err
}

// parseJSON keeps 64-bit integers exact.
func parseJSON(text string) (any, error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var parsed any
	err := decoder.Decode(&parsed)
	return withNativeNumbers(parsed), err
}

func withNativeNumbers(parsed any) any {
	switch typed := parsed.(type) {
	case []any:
		for i, item := range typed {
			typed[i] = withNativeNumbers(item)
		}
	case map[string]any:
		for key, item := range typed {
			typed[key] = withNativeNumbers(item)
		}
	case json.Number:
		if signed, err := typed.Int64(); err == nil {
			return signed
		}
		if unsigned, err := strconv.ParseUint(typed.String(), 10, 64); err == nil {
			return unsigned
		}
		float, _ := typed.Float64() // infinite if it is out of range
		return float
	}
	return parsed
}

func valueFields(v rukun.Value) fields {
	if data, ok := v.Bytes(); ok {
		return fields{"bytes": hex.EncodeToString(data)}
	}
	return fields{"json": v.String()}
}
