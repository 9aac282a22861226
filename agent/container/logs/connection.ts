// Connects to a log collector over a Unix socket, UDP, TCP or TLS.

import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { type Socket, connect, isIP } from "node:net";
import { TLSSocket, connect as connectTls } from "node:tls";
import { connectDatagram } from "../../../native/index.ts";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import type { Collector, TlsFiles } from "./collector.ts";

export interface Connection {
  /** Sends at least one of the messages, in order, and returns how many. If it rejects, the connection is unusable. */
  send(messages: readonly Buffer[], signal: AbortSignal): Promise<number>;
  /** Waits briefly for the collector to take what was sent. Closing sooner can make the kernel discard it. */
  end?(signal: AbortSignal): Promise<void>;
  close(): void;
}

interface Endpoint {
  readonly host: string;
  readonly port: number;
}

const JOURNAL_SOCKET = "/run/systemd/journal/socket";
const CONNECT_TIMEOUT_MS = 10_000;
/** A TLS 1.3 server rejects a client only after the client's handshake, and never confirms that it accepts one. */
const TLS_REJECTION_MS = 1_000;
const END_TIMEOUT_MS = 5_000;
const FULL_QUEUE_DELAY_MS_MAX = 250;
const KEEP_ALIVE_MS = 30_000;
/** UDP has no flow control, so it is sent in bursts that fit a default receive buffer, with a pause after each. */
const UDP_BURST = { messages: 100, bytes: 32_768, pauseMs: 10 } as const;

export function openConnection(collector: Collector, clock: Clock, parent: AbortSignal): Promise<Connection> {
  return withDeadline(
    { clock, ms: CONNECT_TIMEOUT_MS, what: "connecting to the collector", parent },
    async (signal) => {
      if (collector.driver === "journald") return datagrams(JOURNAL_SOCKET, clock);
      const { address, tls } = collector;
      switch (address.scheme) {
        case "unixgram":
          return datagrams(address.path, clock);
        case "unix":
          return stream(connect(address.path), clock, signal);
        case "udp":
          return udp(address, clock, signal);
        case "tcp":
          return stream(connect(address), clock, signal);
        case "tcp+tls":
          return stream(await tlsSocket(address, tls, signal), clock, signal);
      }
    },
  );
}

function datagrams(path: string, clock: Clock): Connection {
  const client = connectDatagram(path);
  return {
    async send(messages, signal) {
      for (let delayMs = 1; ; delayMs = Math.min(2 * delayMs, FULL_QUEUE_DELAY_MS_MAX)) {
        let sent = 0;
        try {
          for (const message of messages) {
            if (!client.send(message)) break;
            sent++;
          }
        } catch (error) {
          // Otherwise the next call reports it.
          if (sent === 0) throw error;
        }
        if (sent > 0) return sent;
        await clock.sleep(delayMs, signal);
      }
    },
    close: () => client.close(),
  };
}

async function udp({ host, port }: Endpoint, clock: Clock, signal: AbortSignal): Promise<Connection> {
  const { address, family } = await abortable(lookup(host), signal);
  const socket = createSocket(family === 6 ? "udp6" : "udp4");
  let failure: Error | undefined;
  const fail = (error: Error | null): void => void (failure ??= error ?? undefined);
  socket.on("error", fail).connect(port, address);
  await once(socket, "connect", { signal }).catch((error: unknown) => {
    socket.close();
    throw error;
  });
  return {
    async send(messages) {
      let [sent, bytes] = [0, 0];
      for (const message of messages) {
        socket.send(message, fail);
        if (++sent === UDP_BURST.messages || (bytes += message.length) > UDP_BURST.bytes) break;
      }
      // A nearby host reports a closed port within the pause, and the burst is then sent again. An abort would repeat it too.
      await new Promise<void>((resolve) => void clock.after(UDP_BURST.pauseMs, resolve));
      if (failure !== undefined) throw failure;
      return sent;
    },
    close: () => void socket.close(),
  };
}

async function tlsSocket({ host, port }: Endpoint, files: TlsFiles, signal: AbortSignal): Promise<Socket> {
  const [ca, cert, key] = await Promise.all(
    [files.ca, files.cert, files.key].map(async (path) => (path ? readFile(path, { signal }) : undefined)),
  );
  const servername = isIP(host) === 0 ? host : undefined;
  return connectTls({ host, port, servername, ca, cert, key, rejectUnauthorized: !files.skipsVerify });
}

/** Resolves when the socket closes or the time is up. Rejects on a socket error or on abort. */
async function untilClosed(
  socket: Socket,
  options: { readonly clock: Clock; readonly ms: number },
  parent: AbortSignal,
): Promise<void> {
  if (socket.destroyed) return;
  await withDeadline({ ...options, what: "closing", parent }, (signal) =>
    once(socket, "close", { signal }).catch((error: unknown) => {
      if (parent.aborted || !signal.aborted) throw error;
    }),
  );
}

async function stream(socket: Socket, clock: Clock, signal: AbortSignal): Promise<Connection> {
  // Errors reach `once` and the write callback. Reading makes the socket notice that the collector has closed it.
  socket.on("error", () => undefined).resume();
  try {
    await once(socket, socket instanceof TLSSocket ? "secureConnect" : "connect", { signal });
    if (socket instanceof TLSSocket) await untilClosed(socket, { clock, ms: TLS_REJECTION_MS }, signal);
    if (socket.destroyed) throw unavailable("the collector closed the connection");
  } catch (error) {
    socket.destroy();
    throw error;
  }
  socket.setKeepAlive(true, KEEP_ALIVE_MS);
  return {
    send(messages, until) {
      const written = new Promise<number>((resolve, reject) => {
        socket.write(Buffer.concat(messages), (error) => {
          if (!error && !socket.destroyed) resolve(messages.length);
          else reject(error ?? unavailable("the collector closed the connection"));
        });
      });
      return abortable(written, until);
    },
    end: (until) => untilClosed(socket.end(), { clock, ms: END_TIMEOUT_MS }, until),
    close: () => void socket.destroy(),
  };
}
