package rukun

import "time"

// period is a duration that makes no sense below a millisecond, such as a TTL. Go compiles a bare
// number as nanoseconds, so such a value is a mistake. Waits and delays are not periods, because
// they can be the remainder of a longer time.
type period struct {
	name  string
	value time.Duration
}

// checkPeriods accepts 0, which means that the option is not set.
func checkPeriods(periods ...period) error {
	for _, p := range periods {
		if p.value > 0 && p.value < time.Millisecond {
			return newError(ErrOutOfBounds, "%s: %v is below 1ms; multiply the number by a unit, "+
				"as in %d * time.Second", p.name, p.value, int64(p.value))
		}
	}
	return nil
}

// The function `only` checks the periods of each option struct that has this method.

func (o PutOptions) periods() []period { return []period{{"TTL", o.TTL}, {"SoftTTL", o.SoftTTL}} }
func (o AddOptions) periods() []period { return []period{{"TTL", o.TTL}} }

func (o FillOptions) periods() []period {
	return []period{{"TTL", o.TTL}, {"Stale", o.Stale}, {"StaleIfError", o.StaleIfError}, {"Timeout", o.Timeout}}
}

func (o JobSetOptions) periods() []period {
	return []period{{"TTL", o.TTL}, {"Keep", o.Keep}, {"Jobs.TTL", o.Jobs.TTL}}
}

func (o JobSetCancelOptions) periods() []period { return []period{{"Keep", o.Keep}} }

func (o WorkerOptions) periods() []period {
	return []period{{"Visibility", o.Visibility}, {"Timeout", o.Timeout}, {"ShutdownTimeout", o.ShutdownTimeout}}
}

func (o HandlerOptions) periods() []period {
	return []period{{"Backoff", o.Backoff}, {"MaxBackoff", o.MaxBackoff}, {"Jitter", o.Jitter},
		{"Keep", o.Keep}, {"Timeout", o.Timeout}}
}

func (o TakeOptions) periods() []period    { return []period{{"Visibility", o.Visibility}} }
func (o ConsumeOptions) periods() []period { return []period{{"Visibility", o.Visibility}} }
