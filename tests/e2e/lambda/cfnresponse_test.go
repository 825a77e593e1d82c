package lambda

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/lambdalab"
)

// These handlers send a custom resource's result to a server of their own, and return the request that it got.
const (
	pythonCustomResource = `
import http.server, json, threading
import cfnresponse

def handler(event, context):
    got = {}
    class Receiver(http.server.BaseHTTPRequestHandler):
        def do_PUT(self):
            got.update(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            got["ContentType"] = self.headers.get("Content-Type", "")
            self.send_response(200)
            self.end_headers()
    server = http.server.HTTPServer(("127.0.0.1", 0), Receiver)
    threading.Thread(target=server.handle_request).start()
    event["ResponseURL"] = "http://127.0.0.1:%d/" % server.server_port
    cfnresponse.send(event, context, cfnresponse.SUCCESS, {"Answer": "42"}, "physical")
    return got
`
	nodeCustomResource = `
const http = require("http"), { once } = require("events"), { json } = require("stream/consumers");
const response = require("cfn-response");

exports.handler = async (event, context) => {
  let got;
  const server = http.createServer(async (request, reply) => {
    got = { ...(await json(request)), ContentType: request.headers["content-type"] ?? "" };
    reply.end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  event.ResponseURL = "http://127.0.0.1:" + server.address().port;
  // done would end the invocation without a result.
  await response.send(event, { ...context, done() {} }, response.SUCCESS, { Answer: "42" }, "physical");
  return got;
};
`
)

func checkCustomResource(t *testing.T, lab *lambdalab.Lab, runtime string) {
	files := map[string]string{"index.py": pythonCustomResource}
	if strings.HasPrefix(runtime, "nodejs") {
		files = map[string]string{"index.js": nodeCustomResource}
	}
	name := strings.ReplaceAll(runtime, ".", "") + "-resource"
	lab.Deploy(name, lambdalab.Behavior{}, lab.Source(runtime, "index.handler", files))
	var got map[string]any
	lab.Call(name, map[string]string{"StackId": "stack", "RequestId": "request", "LogicalResourceId": "logical"}, &got)
	assert.Contains(t, got["Reason"], "[$LATEST]")
	delete(got, "Reason")
	assert.Equal(t, map[string]any{
		"Status": "SUCCESS", "StackId": "stack", "RequestId": "request", "LogicalResourceId": "logical",
		"PhysicalResourceId": "physical", "NoEcho": false, "Data": map[string]any{"Answer": "42"}, "ContentType": "",
	}, got)
}
