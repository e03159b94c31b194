// Package api has the request and response types of every Rukun operation, for use with
// rukun.Client.Call. They are generated from the server's table of operations.
//
// A request field of type any takes a user value, which is encoded as NewValue describes. Such a
// field is omitted if it is nil. To send null, pass the Value that NewValue(nil) returns.
package api
