// Sends requests with net/http. test_http_clients.py describes the input and output.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	var job struct {
		URL      string
		Requests []struct {
			Method, Path, Input, Output string
			Chunked, Expect             bool
		}
	}
	must(0, json.Unmarshal([]byte(os.Args[1]), &job))
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	transport := http.DefaultTransport.(*http.Transport)
	transport.ExpectContinueTimeout = time.Hour
	transport.MaxConnsPerHost = 1
	for _, item := range job.Requests {
		var body io.Reader
		if item.Input != "" {
			body = bytes.NewReader(must(os.ReadFile(item.Input)))
		}
		request := must(http.NewRequestWithContext(ctx, item.Method, job.URL+item.Path, body))
		if item.Chunked {
			request.ContentLength = -1
		}
		if item.Expect {
			request.Header.Set("Expect", "100-continue")
		}
		response := must(http.DefaultClient.Do(request))
		must(io.Copy(must(os.Create(item.Output)), response.Body))
		response.Body.Close()
		fmt.Println(response.StatusCode, response.Header.Get("Content-Length"),
			response.Header.Get("Content-Type"))
	}
}
