package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/session"
	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/aws/aws-sdk-go/service/sts"
)

const patience = 5 * time.Second

func main() {
	args := append(os.Args, "", "")
	out, err := run(args[1], args[2])
	if err != nil {
		fmt.Fprintln(os.Stderr, "probe:", err)
		os.Exit(1)
	}
	fmt.Println(out)
}

func run(command, argument string) (string, error) {
	host, _ := os.Hostname()
	switch command {
	case "serve":
		return "", serve(os.Getenv("GREETING") + host)
	case "webhook":
		return "", http.ListenAndServeTLS(":8443", argument+"/tls.crt", argument+"/tls.key", http.HandlerFunc(admit))
	case "get":
		return get(argument)
	case "whoami", "put":
		return callCloud(argument, host)
	}
	return "", errors.New("the commands are serve, webhook, get, whoami and put")
}

func serve(answer string) error {
	packets, err := net.ListenPacket("udp", ":8080")
	if err != nil {
		return err
	}
	go func() {
		for {
			if _, from, err := packets.ReadFrom(make([]byte, 64)); err == nil {
				_, _ = packets.WriteTo([]byte(answer), from)
			}
		}
	}()
	return http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Println(r.URL.Path, "from", r.RemoteAddr)
		if r.URL.Path == "/fail" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, answer)
	}))
}

// admit refuses at /deny, and otherwise adds a label that is named like the path.
func admit(w http.ResponseWriter, r *http.Request) {
	var review struct{ Request struct{ UID string } }
	_ = json.NewDecoder(r.Body).Decode(&review) // the API server refuses an answer without the UID
	response := map[string]any{"uid": review.Request.UID, "allowed": r.URL.Path != "/deny"}
	if r.URL.Path != "/deny" {
		response["patchType"] = "JSONPatch"
		response["patch"] = fmt.Appendf(nil, `[{"op":"add","path":"/metadata/labels%s","value":"set"}]`, r.URL.Path)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})
}

func get(url string) (string, error) {
	if address, ok := strings.CutPrefix(url, "udp://"); ok {
		conn, err := net.Dial("udp", address)
		if err != nil {
			return "", err
		}
		_ = conn.SetDeadline(time.Now().Add(patience))
		fmt.Fprintln(conn)
		answer := make([]byte, 512)
		n, err := conn.Read(answer)
		return string(answer[:n]), err
	}
	response, err := (&http.Client{Timeout: patience}).Get(url)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// callCloud signs its request to S3 by itself, which saves the tests the compilation of the S3 client.
func callCloud(object, content string) (string, error) {
	endpoint := os.Getenv("AWS_ENDPOINT_URL") // this SDK is too old to read it
	if endpoint == "" {
		return "", errors.New("the pod has no AWS_ENDPOINT_URL")
	}
	s, err := session.NewSession(&aws.Config{Endpoint: &endpoint, CredentialsChainVerboseErrors: new(true)})
	if err != nil {
		return "", err
	}
	if object == "" {
		identity, err := sts.New(s).GetCallerIdentity(nil)
		return aws.StringValue(identity.Arn), err
	}
	request, err := http.NewRequest(http.MethodPut, endpoint+"/"+object, strings.NewReader(content))
	if err != nil {
		return "", err
	}
	if _, err := v4.NewSigner(s.Config.Credentials).Sign(request, strings.NewReader(content), "s3", *s.Config.Region, time.Now()); err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	return response.Status, nil
}
