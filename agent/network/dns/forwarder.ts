// Forwards queries for external names to upstream servers, from the host or from a container's namespace. It uses one
// socket per query, limits concurrency, merges identical queries and keeps a small cache.

import { createSocket } from "node:dgram";
import { closeSync } from "node:fs";
import { Socket, isIPv6 } from "node:net";
import { AUTHORITATIVE_ANSWER, type DecodedPacket, RECURSION_AVAILABLE, TRUNCATED_RESPONSE, decode } from "dns-packet";
import { withDeadline } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { RCODE } from "./answer.ts";
import { SwarmError, exhausted, unavailable } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";

/** Timeout per server. Clients give up after five seconds. */
const SERVER_MS_MAX = 2_000;
const SERVERS_MAX = 3;
const IN_FLIGHT_MAX = 512;
const CACHE_MAX = 2_000;
const CACHE_MS_MAX = 30_000;
const MISS_CACHE_MS = 2_000;
const DNS_PORT = 53;
const RCODE_MASK = 15;
const TCP_BYTES_MAX = 65_535;
/** Byte offsets of the flags (which end with the response code) and the answer count. */
const [FLAGS_AT, ANSWERS_AT] = [2, 6];
/** Response codes after which the next server is tried. */
const RETRY_CODES: ReadonlySet<number> = new Set([RCODE.SERVER_FAILURE, RCODE.NOT_IMPLEMENTED, RCODE.REFUSED]);

export interface ForwarderOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Defaults to 53. */
  readonly port?: number;
}

/** A network namespace to send queries from. */
export interface QueryOrigin {
  /** Identifies the namespace, since the same address can be a different server in each. */
  readonly key: string;
  /** Opens a socket and returns its file descriptor, which is closed when the query ends. */
  readonly open: (socket: { readonly protocol: "udp" | "tcp"; readonly family: "v4" | "v6" }) => Promise<number>;
}

export interface Upstreams {
  readonly servers: readonly string[];
  readonly udp: boolean;
  /** Defaults to the host namespace. */
  readonly from?: QueryOrigin;
}

interface Cached {
  readonly bytes: Buffer;
  readonly untilMs: number;
}

interface Upstream {
  readonly server: string;
  readonly from: QueryOrigin | undefined;
}

export class Forwarder {
  readonly #options: ForwarderOptions;
  /** Least recently used first. */
  readonly #cache = new BoundedMap<string, Cached>(CACHE_MAX);
  readonly #inFlight = new Map<string, Promise<Buffer>>();

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  /**
   * Returns the first usable response, with the query's ID. If every server that responds refuses or fails, returns the
   * last such response. Rejects with Unavailable if none responds, and with ResourceExhausted if too many queries are
   * in flight.
   */
  async query(query: Buffer, to: Upstreams): Promise<Buffer> {
    const key = `${to.from?.key ?? ""} ${to.udp ? "udp" : "tcp"} ${to.servers.join()} ${query.subarray(2).toString("latin1").toLowerCase()}`;
    const cached = this.#recall(key);
    if (cached !== undefined) return withId(cached, query);
    let running = this.#inFlight.get(key);
    if (running === undefined) {
      if (this.#inFlight.size >= IN_FLIGHT_MAX)
        throw exhausted(`too many concurrent DNS queries (limit ${IN_FLIGHT_MAX})`);
      running = this.#queryAll(query, to).finally(() => this.#inFlight.delete(key));
      this.#inFlight.set(key, running);
      running.then(
        (bytes) => this.#remember(key, bytes),
        () => undefined,
      );
    }
    return withId(await running, query);
  }

  async #queryAll(query: Buffer, to: Upstreams): Promise<Buffer> {
    const { clock, random } = this.#options;
    let failure: unknown;
    let rejection: Buffer | undefined;
    for (const server of to.servers.slice(0, SERVERS_MAX)) {
      const own = withId(query, Buffer.from(random.bytes(2)));
      const what = `the DNS server ${server}`;
      try {
        const bytes = await withDeadline({ clock, ms: SERVER_MS_MAX, what }, (signal) =>
          to.udp
            ? this.#overUdp(own, { server, from: to.from }, signal)
            : this.#overTcp(own, { server, from: to.from }, signal),
        );
        if (isFinal(bytes)) return bytes;
        rejection = bytes;
      } catch (error) {
        failure = error;
      }
    }
    if (rejection !== undefined) return rejection;
    throw new SwarmError("Unavailable", `none of the DNS servers ${to.servers.join(", ")} answered`, {
      cause: failure,
    });
  }

  async #overUdp(query: Buffer, { server, from }: Upstream, signal: AbortSignal): Promise<Buffer> {
    const fd = from === undefined ? undefined : await openFrom(from, { protocol: "udp", server }, signal);
    const socket = createSocket(isIPv6(server) ? "udp6" : "udp4");
    if (fd !== undefined) socket.bind({ fd });
    return new Promise<Buffer>((resolve, reject) => {
      signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
      socket.on("error", reject);
      socket.on("message", (bytes) => {
        // A response that does not match the query may be spoofed.
        if (isAnswerTo(bytes, query)) resolve(bytes);
      });
      socket.connect(this.#options.port ?? DNS_PORT, server, () => socket.send(query));
    }).finally(() => socket.close());
  }

  async #overTcp(query: Buffer, { server, from }: Upstream, signal: AbortSignal): Promise<Buffer> {
    const fd = from === undefined ? undefined : await openFrom(from, { protocol: "tcp", server }, signal);
    const socket = new Socket(fd === undefined ? {} : { fd });
    socket.connect({ host: server, port: this.#options.port ?? DNS_PORT });
    return new Promise<Buffer>((resolve, reject) => {
      let received = Buffer.alloc(0);
      signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
      socket.on("error", reject);
      socket.on("end", () => reject(unavailable(`DNS server ${server} closed the connection`)));
      socket.on("data", (bytes: Buffer) => {
        received = Buffer.concat([received, bytes]);
        if (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) {
          if (received.length > TCP_BYTES_MAX + 2) reject(new SwarmError("Internal", "DNS response is too long"));
          return;
        }
        const message = received.subarray(2, 2 + received.readUInt16BE(0));
        if (isAnswerTo(message, query)) resolve(message);
        else reject(new SwarmError("Internal", `response from DNS server ${server} does not match the query`));
      });
      socket.write(framed(query));
    }).finally(() => socket.destroy());
  }

  #recall(key: string): Buffer | undefined {
    const cached = this.#cache.get(key);
    if (cached === undefined) return undefined;
    this.#cache.delete(key);
    if (cached.untilMs <= this.#options.clock.monotonicMs()) return undefined;
    this.#cache.set(key, cached);
    return cached.bytes;
  }

  #remember(key: string, bytes: Buffer): void {
    const keepMs = keepMsOf(bytes);
    if (keepMs <= 0) return;
    this.#cache.set(key, { bytes, untilMs: this.#options.clock.monotonicMs() + keepMs });
  }
}

/** Closes a socket that opens after the query has timed out, which would otherwise leak. */
async function openFrom(
  from: QueryOrigin,
  { protocol, server }: { readonly protocol: "udp" | "tcp"; readonly server: string },
  signal: AbortSignal,
): Promise<number> {
  const fd = await from.open({ protocol, family: isIPv6(server) ? "v6" : "v4" });
  if (signal.aborted) closeSync(fd);
  signal.throwIfAborted();
  return fd;
}

/** Adds the length prefix that DNS over TCP uses. */
export function framed(message: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

/** Whether the response is final, meaning not a failure, a refusal or a referral without an answer. */
function isFinal(bytes: Buffer): boolean {
  const flags = bytes.readUInt16BE(FLAGS_AT);
  if (RETRY_CODES.has(flags & RCODE_MASK)) return false;
  const knows = (flags & (AUTHORITATIVE_ANSWER | RECURSION_AVAILABLE | TRUNCATED_RESPONSE)) !== 0;
  return knows || (flags & RCODE_MASK) !== RCODE.NO_ERROR || bytes.readUInt16BE(ANSWERS_AT) > 0;
}

/** Returns how long a response may be cached: its lowest TTL, up to a limit. */
function keepMsOf(bytes: Buffer): number {
  let packet: DecodedPacket;
  try {
    packet = decode(bytes);
  } catch {
    return 0;
  }
  const code = (packet.flags ?? 0) & RCODE_MASK;
  if (code !== RCODE.NO_ERROR && code !== RCODE.NO_NAME) return 0;
  const ttls = (packet.answers ?? []).flatMap((record) => ("ttl" in record ? [record.ttl ?? 0] : []));
  return ttls.length === 0 ? MISS_CACHE_MS : Math.min(CACHE_MS_MAX, ...ttls.map((seconds) => seconds * 1_000));
}

function isAnswerTo(bytes: Buffer, query: Buffer): boolean {
  const HEADER = 12;
  const IS_ANSWER = 0x80;
  if (bytes.length < HEADER || bytes.readUInt16BE(0) !== query.readUInt16BE(0)) return false;
  if (((bytes[2] ?? 0) & IS_ANSWER) === 0) return false;
  const end = questionEnd(query);
  const requested = query.subarray(HEADER, end).toString("latin1").toLowerCase();
  return bytes.subarray(HEADER, end).toString("latin1").toLowerCase() === requested;
}

/** Returns the offset at which the query's single question ends. */
function questionEnd(query: Buffer): number {
  let at = 12;
  while (at < query.length && query[at] !== 0) at += (query[at] ?? 0) + 1;
  return Math.min(query.length, at + 5);
}

function withId(message: Buffer, from: Buffer): Buffer {
  return Buffer.concat([from.subarray(0, 2), message.subarray(2)]);
}
