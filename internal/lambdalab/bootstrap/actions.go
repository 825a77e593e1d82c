package main

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/internal/lambdalab/behavior"
)

const networkTimeout = 3 * time.Second

// act performs the steps of a Behavior that come before the response.
func (f *function) act(b behavior.Behavior, echo *behavior.Echo) {
	if b.Log != "" {
		fmt.Println(b.Log)
	}
	time.Sleep(b.Sleep)
	for range b.AllocateMiB {
		f.memory = append(f.memory, bytes.Repeat([]byte{1}, 1<<20))
	}
	if err := probe(b, echo); err != nil {
		echo.Error = err.Error()
	}
	if b.Exit != nil {
		os.Exit(*b.Exit)
	}
}

func probe(b behavior.Behavior, echo *behavior.Echo) error {
	for ; echo.Forked < b.Fork; echo.Forked++ {
		cmd := exec.Command("/bin/sleep", "900")
		if err := cmd.Start(); err != nil {
			return err
		}
		check(cmd.Process.Release()) // so that the limit on open files is not reached first
	}
	switch {
	case b.Shell != "":
		out, err := exec.Command("/bin/sh", "-c", b.Shell).CombinedOutput()
		echo.Output = string(out)
		return err
	case b.Get != "":
		client := &http.Client{Timeout: networkTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
		response, err := client.Get(b.Get)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		echo.Output, echo.Status = string(body), response.StatusCode
		return err
	case b.Dial != "":
		conn, err := net.DialTimeout("tcp", b.Dial, networkTimeout)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	return nil
}

func response(b behavior.Behavior, echo *behavior.Echo) []byte {
	switch {
	case b.Response != nil:
		return b.Response
	case b.ResponseBytes > 0:
		return encode(strings.Repeat("x", max(b.ResponseBytes-len(`""`), 0)))
	case b.RespondWithBody:
		return httpBody(echo.Event)
	case b.FailRecords != "":
		return batchFailures(echo.Event, b.FailRecords)
	}
	if !json.Valid(echo.Event) {
		echo.Event = encode(string(echo.Event))
	}
	echo.Env = map[string]string{}
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		echo.Env[name] = value
	}
	if b.HTTP {
		headers := map[string]string{"content-type": "application/json"}
		return encode(map[string]any{"statusCode": http.StatusOK, "headers": headers, "body": string(encode(echo))})
	}
	return encode(echo)
}

func httpBody(event []byte) []byte {
	var request struct {
		Body            string
		IsBase64Encoded bool
	}
	check(json.Unmarshal(event, &request))
	if !request.IsBase64Encoded {
		return []byte(request.Body)
	}
	body, err := base64.StdEncoding.DecodeString(request.Body)
	check(err)
	return body
}

func batchFailures(event []byte, text string) []byte {
	var batch struct {
		Records []struct{ MessageID, Body string }
	}
	check(json.Unmarshal(event, &batch))
	failures := []map[string]string{}
	for _, record := range batch.Records {
		if strings.Contains(record.Body, text) {
			failures = append(failures, map[string]string{"itemIdentifier": record.MessageID})
		}
	}
	return encode(map[string]any{"batchItemFailures": failures})
}
