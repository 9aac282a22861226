// Writes a response, no faster than the client reads it.

import { once } from "node:events";
import { STATUS_CODES, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import { setSendQueueSize } from "../../../../native/index.ts";
import { WINDOW_BYTES } from "../../../../proto/buildkit/messages.ts";
import { VERSION } from "../../../version.ts";
import {
  type ApiResponse,
  type Headers,
  type Http2Response,
  type HttpResponse,
  type BodyChunks,
  type BufferedResponse,
  json,
} from "./response.ts";
import { afterHeader } from "./header-read.ts";
import { API_VERSIONS } from "./versions.ts";

const KEEP_ALIVE_MS = 30_000;
const WRITE_BYTES = 65_536;
/**
 * Node's HTTP/2 stops reading a socket while a write is pending, so two Node peers with blocked writes deadlock. A send
 * buffer that holds the client's entire window keeps the daemon's writes from blocking. The factor covers frame
 * headers, kernel overhead, and the rule that a Unix socket is writable only while three quarters empty.
 */
const HTTP2_QUEUE_BYTES = 8 * WINDOW_BYTES;

const COMMON_HEADERS: Headers = {
  "Api-Version": API_VERSIONS.newest,
  "Docker-Experimental": "false",
  Ostype: "linux",
  Server: `tsswarm/${VERSION} (linux)`,
};

export async function send(answer: ApiResponse, response: ServerResponse, signal: AbortSignal): Promise<void> {
  if (answer.kind === "http2") return send(json({ message: "page not found" }, 404), response, signal);
  const headers = { ...COMMON_HEADERS, ...answer.headers };
  if (answer.kind === "whole") {
    response.statusCode = answer.status;
    response.setHeaders(new Map(Object.entries(headers))).end(answer.body);
    return;
  }
  response.writeHead(200, headers).flushHeaders();
  await writeChunks(answer.kind === "stream" ? answer.body : answer.talk(response.req), response, signal);
}

/** Writes to a hijacked connection, and closes it to end the response. */
export async function sendRaw(
  answer: HttpResponse,
  { message, input }: { readonly message: IncomingMessage; readonly input: AsyncIterable<Uint8Array> },
  signal: AbortSignal,
): Promise<void> {
  const { socket } = message;
  const isUpgrade = message.headers.upgrade !== undefined;
  if (answer.kind === "whole") {
    socket.end(serializeResponse(answer));
    return;
  }
  const connection = isUpgrade ? { Connection: "Upgrade", Upgrade: "tcp" } : { Connection: "close" };
  socket.write(headText(isUpgrade ? "101 UPGRADED" : "200 OK", { ...answer.headers, ...connection }));
  const output = answer.kind === "stream" ? answer.body : answer.talk(input);
  await writeChunks(afterHeader(output, message, signal), socket, signal);
}

/** Discards any bytes that came with the header, as Docker does: dockerode sends an empty chunked body. */
export async function switchToHttp2({ hasSmallWindow, serve }: Http2Response, socket: Socket): Promise<void> {
  if (hasSmallWindow !== true) setSendQueueSize(socket, HTTP2_QUEUE_BYTES);
  const text = headText("101 Switching Protocols", { Connection: "Upgrade", Upgrade: "h2c" });
  await new Promise((resolve) => socket.write(text, resolve));
  if (socket.readable) await serve(socket.setKeepAlive(true, KEEP_ALIVE_MS).once("end", () => socket.destroy()));
  socket.destroy();
}

export function serializeResponse({ status, headers, body }: BufferedResponse): string {
  const last = { "Content-Length": String(Buffer.byteLength(body)), Connection: "close" };
  return headText(`${status} ${STATUS_CODES[status] ?? ""}`, { ...headers, ...last }) + body;
}

function headText(status: string, headers: Headers): string {
  const lines = Object.entries({ ...headers, ...COMMON_HEADERS }).map(([name, value]) => `${name}: ${value}\r\n`);
  return `HTTP/1.1 ${status}\r\n${lines.join("")}\r\n`;
}

/** Batches the small chunks of one tick, because a write per log line would dominate the cost. */
async function writeChunks(pieces: BodyChunks, to: Writable, signal: AbortSignal): Promise<void> {
  const held: Uint8Array[] = [];
  let heldBytes = 0;
  const flush = (): void => {
    if (held.length > 0) to.write(held.length === 1 ? held[0] : Buffer.concat(held));
    held.length = heldBytes = 0;
  };
  for await (const piece of pieces) {
    signal.throwIfAborted();
    if (held.push(typeof piece === "string" ? Buffer.from(piece) : piece) === 1) process.nextTick(flush);
    heldBytes += piece.length;
    if (heldBytes >= WRITE_BYTES) flush();
    if (to.writableNeedDrain) await once(to, "drain", { signal });
  }
  flush();
  // The connection must not count as idle until a slow reader has the last chunk.
  await once(to.end(), "finish", { signal });
}
