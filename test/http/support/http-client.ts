// Sends HTTP/1.1 requests to loopback exactly as they are written.

import { once } from "node:events";
import {
  type Agent,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  request,
} from "node:http";
import { type Socket, connect } from "node:net";
import { text } from "node:stream/consumers";
import { TLSSocket, connect as connectTls } from "node:tls";

export interface RequestOptions {
  readonly port: number;
  /** The Host header. */
  readonly host: string;
  readonly path: string;
  readonly method?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string | Buffer;
  /** Selects TLS. The certificate is not verified. */
  readonly servername?: string;
  /** The client's loopback address. */
  readonly from?: string;
  /** Sent first, as a PROXY protocol header is. */
  readonly preamble?: string;
  /** For plain HTTP on kept-alive connections. */
  readonly agent?: Agent;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  /** The server's certificate. */
  readonly fingerprint: string | undefined;
}

/** Resolves with the response's headers. */
export async function open(options: RequestOptions): Promise<IncomingMessage> {
  const { agent, body, from = "127.0.0.1", headers, host, method = "GET", path, port, preamble, servername } = options;
  const address = from.includes(":") ? "::1" : "127.0.0.1";
  const createConnection = (): Socket => {
    const socket = connect({ host: address, port, localAddress: from });
    if (preamble !== undefined) socket.write(preamble);
    return servername === undefined ? socket : connectTls({ socket, servername, rejectUnauthorized: false });
  };
  const transport = agent === undefined ? { createConnection } : { agent, host: address, port };
  const sent = request({
    ...transport,
    method,
    path,
    headers: { host, ...headers },
    signal: AbortSignal.timeout(90_000),
  });
  const [response] = (await once(sent.end(body), "response")) as [IncomingMessage];
  // From here on, the response reports a lost connection.
  sent.on("error", () => undefined);
  return response;
}

export async function send(options: RequestOptions): Promise<Answer> {
  const response = await open(options);
  const { headers, socket, statusCode = 0 } = response;
  const fingerprint = socket instanceof TLSSocket ? socket.getPeerCertificate().fingerprint256 : undefined;
  return { status: statusCode, headers, fingerprint, body: await text(response) };
}

/** Repeats `one` in four loops until `work` ends, and returns the number of calls. Rejects if one of them does. */
export async function underLoad(one: () => Promise<void>, work: () => Promise<unknown>): Promise<number> {
  const done = new AbortController();
  let count = 0;
  const loop = async (): Promise<void> => {
    for (; !done.signal.aborted; count++) await one();
  };
  const results = await Promise.allSettled([work().finally(() => done.abort()), loop(), loop(), loop(), loop()]);
  for (const result of results) if (result.status === "rejected") throw result.reason;
  return count;
}
