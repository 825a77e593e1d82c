// Replaces the native addon of aws-lambda-ric, which npm would compile on the host together with libcurl.
//
// It writes to a socket itself, because node:http writes only on a later tick, and the client reports an uncaught
// exception and exits within one. The socket keeps the event loop alive only while a response is due.
"use strict";

const net = require("node:net");

const address = process.env.AWS_LAMBDA_RUNTIME_API;
const { hostname, port } = new URL(`http://${address}`);
const invocation = "/2018-06-01/runtime/invocation/";

// The first request is in flight.
const queue = [];
let socket = null;

// Parses one response. It yields whenever it needs more bytes, and is resumed with them.
function* parse() {
  let buffer = Buffer.alloc(0);
  function* until(end) {
    while (!buffer.includes(end)) buffer = Buffer.concat([buffer, yield]);
    const at = buffer.indexOf(end);
    const text = buffer.toString("utf8", 0, at);
    buffer = buffer.subarray(at + end.length);
    return text;
  }
  const body = [];
  function* take(count) {
    while (buffer.length < count) {
      body.push(buffer);
      count -= buffer.length;
      buffer = yield;
    }
    body.push(buffer.subarray(0, count));
    buffer = buffer.subarray(count);
  }
  const [first, ...lines] = (yield* until("\r\n\r\n")).split("\r\n");
  const headers = {};
  for (const line of lines) {
    const colon = line.indexOf(":");
    headers[line.slice(0, colon).toLowerCase()] = line.slice(colon + 1).trim();
  }
  if (headers["transfer-encoding"] === "chunked") {
    let size;
    do {
      size = parseInt(yield* until("\r\n"), 16);
      yield* take(size);
      yield* until("\r\n");
    } while (size > 0);
  } else {
    yield* take(Number(headers["content-length"] ?? 0));
  }
  return { status: Number(first.split(" ")[1]), headers, bodyJson: Buffer.concat(body).toString() };
}

function connect() {
  const own = net.connect({ host: hostname, port: Number(port || 80), noDelay: true });
  own.on("data", (bytes) => {
    const step = own === socket && queue[0]?.parser.next(bytes);
    if (!step?.done) return;
    if (step.value.headers.connection === "close") {
      socket = null;
      own.destroy();
    }
    queue.shift().resolve(step.value);
    sendFirst();
  });
  own.on("error", () => {}); // "close" follows
  own.on("close", () => {
    if (own !== socket) return;
    socket = null;
    queue.shift()?.reject(new Error("the Runtime API closed the connection"));
    sendFirst();
  });
  return own;
}

function sendFirst() {
  if (queue.length === 0) {
    socket?.unref();
    return;
  }
  socket ??= connect();
  socket.ref();
  socket.write(queue[0].text);
}

function request(method, path, headers, body) {
  const head = `${method} ${invocation}${path} HTTP/1.1\r\nHost: ${address}\r\n${headers}`;
  const text = `${head}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
  return new Promise((resolve, reject) => {
    const parser = parse();
    parser.next();
    if (queue.push({ text, parser, resolve, reject }) === 1) sendFirst();
  });
}

// Like the addon, it ignores failures: Lambda tells the function's caller.
function post(path, body) {
  request("POST", path, "Content-Type: application/json\r\n", body).catch(() => {});
}

exports.next = async () => {
  const response = await request("GET", "next", "", "");
  if (response.status !== 200) throw new Error(`Failed to get next invocation, error ${response.status}`);
  return response;
};
exports.done = (id, body) => post(`${id}/response`, body);
exports.error = (id, body) => post(`${id}/error`, body);
