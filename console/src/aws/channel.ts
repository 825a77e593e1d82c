// The client's side of a Session Manager data channel, which carries the terminals of tasks and instances.
import { fromUtf8, utf8 } from '../data'

/** The offsets of the fields of a message. */
const at = { type: 4, schema: 36, sequence: 48, id: 64, payloadType: 112, payloadLength: 116, payload: 120 }
const payloads = { none: 0, data: 1, size: 3, handshakeRequest: 5, handshakeResponse: 6 }
const inputChunk = 1024
const resendMs = 1000

function frame(type: string, sequence: number, payloadType: number, payload: Uint8Array) {
  const message = new Uint8Array(at.payload + payload.length)
  const view = new DataView(message.buffer)
  view.setUint32(0, at.payloadLength)
  message.set(utf8(type.padEnd(at.schema - at.type)), at.type)
  view.setUint32(at.schema, 1)
  view.setBigInt64(at.sequence, BigInt(sequence))
  message.set(crypto.getRandomValues(new Uint8Array(16)), at.id)
  view.setUint32(at.payloadType, payloadType)
  view.setUint32(at.payloadLength, payload.length)
  message.set(payload, at.payload)
  return message
}

export interface Ticket {
  streamUrl: string
  tokenValue: string
}

export function openChannel(ticket: Ticket, onOutput: (data: Uint8Array) => void, onClose: (reason: string) => void) {
  const socket = new WebSocket(
    location.origin.replace('http', 'ws') + new URL(ticket.streamUrl, location.href).pathname,
  )
  const unacknowledged = new Map<number, Uint8Array<ArrayBuffer>>()
  let [sent, received, reason] = [0, 0, '']
  const transmit = (message: Uint8Array<ArrayBuffer>) => socket.readyState === WebSocket.OPEN && socket.send(message)
  const resend = setInterval(() => unacknowledged.forEach(transmit), resendMs)
  function send(payloadType: number, payload: Uint8Array) {
    const message = frame('input_stream_data', sent, payloadType, payload)
    unacknowledged.set(sent++, message)
    transmit(message)
  }

  socket.binaryType = 'arraybuffer'
  socket.onopen = () => {
    socket.send(JSON.stringify({ TokenValue: ticket.tokenValue }))
    unacknowledged.forEach(transmit)
  }
  socket.onclose = () => {
    clearInterval(resend)
    onClose(reason)
  }
  socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
    const [view, payload] = [new DataView(data), new Uint8Array(data, at.payload)]
    const type = fromUtf8(new Uint8Array(data.slice(at.type, at.schema))).trim()
    if (type === 'acknowledge') unacknowledged.delete(JSON.parse(fromUtf8(payload)).AcknowledgedMessageSequenceNumber)
    if (type === 'channel_closed') reason = JSON.parse(fromUtf8(payload)).Output ?? ''
    if (type !== 'output_stream_data') return
    const sequence = Number(view.getBigInt64(at.sequence))
    transmit(
      frame('acknowledge', 0, payloads.none, utf8(JSON.stringify({ AcknowledgedMessageSequenceNumber: sequence }))),
    )
    if (sequence < received) return
    received = sequence + 1
    if (view.getUint32(at.payloadType) === payloads.handshakeRequest) send(payloads.handshakeResponse, utf8('{}'))
    if (view.getUint32(at.payloadType) === payloads.data) onOutput(payload)
  }

  return {
    write(text: string) {
      const data = utf8(text)
      for (let i = 0; i < data.length; i += inputChunk) send(payloads.data, data.subarray(i, i + inputChunk))
    },
    resize: ({ cols, rows }: { cols: number; rows: number }) =>
      send(payloads.size, utf8(JSON.stringify({ cols, rows }))),
    close: () => socket.close(),
  }
}
