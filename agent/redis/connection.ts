// A Redis connection that is opened on demand and dropped on failure. Only this file loads ioredis. Its queueing and
// retries are disabled, because its queues are unbounded and resent commands would store duplicates.

import { isIP } from "node:net";
import type { Redis, RedisOptions } from "ioredis";
import { abortable, withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { type SwarmError, errorText, unavailable } from "../../proto/base/errors.ts";
import { sanitizeLine } from "../../proto/base/sanitize.ts";
import type { RedisSetting } from "../../proto/gen/redis.ts";
import { type RedisUrl, parseRedisUrl } from "../../proto/model/redis/url.ts";

/** Timeout for connecting and for each command. */
const TIMEOUT_MS = 5_000;
const SENTINEL_MS = 1_500;
const ERROR_LENGTH_MAX = 300;

const ERROR_HINTS: readonly (readonly [RegExp, string])[] = [
  [/\bOOM /, "out of memory, raise its maxmemory"],
  [/sentinels.*(WRONGPASS|NOAUTH)/, "check sentinelPassword in the URL"],
  [/sentinels/, "no Sentinel reports a master, check the hosts and the master name"],
  [/WRONGPASS|NOAUTH/, "check the user and password in the URL"],
  [/NOPERM|can't (run|access)/, "the user lacks the required ACL permissions"],
  [/READONLY/, "server is a read-only replica, use the master or its Sentinels"],
  [/MOVED|CROSSSLOT|CLUSTERDOWN/, "Redis Cluster is not supported"],
  [/connecting took|wrong version number/, "check the host, the port and whether it expects TLS"],
  [/Connection is closed|ECONNRESET/, "connection closed; if the server expects TLS, use rediss://"],
  [/self.signed|unable to (verify|get)/, "untrusted certificate, pass its CA with --redis-ca"],
];

export class RedisConnection {
  readonly setting: RedisSetting;
  readonly #clock: Clock;
  readonly #onEnd: () => void;
  readonly #closed: AbortController = new AbortController();
  #client: Redis | undefined;
  #ready: Promise<Redis> | undefined;
  #tries = 0;

  constructor(setting: RedisSetting, clock: Clock, onEnd: () => void) {
    this.setting = setting;
    this.#clock = clock;
    this.#onEnd = onEnd;
  }

  /** Throws Unavailable, or the signal's reason. */
  call<T>(commands: (client: Redis) => Promise<T>, signal: AbortSignal): Promise<T> {
    return abortable(this.#call(commands), signal);
  }

  close(): void {
    this.#closed.abort(new Error("connection is no longer in use"));
    this.#client?.disconnect();
  }

  async #call<T>(commands: (client: Redis) => Promise<T>): Promise<T> {
    const ready = (this.#ready ??= this.#connect());
    try {
      return await commands(await ready);
    } catch (error) {
      // A full Redis still serves reads, so keep the connection.
      if (this.#ready === ready && !/\bOOM /.test(errorText(error))) this.#drop();
      throw this.#explained(error);
    }
  }

  #drop(): void {
    this.#client?.disconnect();
    this.#client = undefined;
    this.#ready = undefined;
  }

  async #connect(): Promise<Redis> {
    const { default: ioredis } = await import("ioredis");
    const parent = this.#closed.signal;
    parent.throwIfAborted();
    const client = new ioredis.Redis(clientOptions(parseRedisUrl(this.setting.url), this.setting.caPem, this.#tries++));
    this.#client = client;
    // Only the error event carries the cause, and only it reports a failure to select the database.
    const connected = new Promise((resolve, reject) => {
      // Without a password, Redis answers a long command with a protocol error but a short one with the real reason.
      client
        .on("error", reject)
        .connect()
        .then(() => client.ping())
        .then(resolve, reject);
    });
    const bound = { clock: this.#clock, ms: TIMEOUT_MS, what: "connecting", parent };
    await withDeadline(bound, (signal) => abortable(connected, signal));
    return client.once("end", () => {
      if (this.#client === client) this.#drop();
      this.#onEnd();
    });
  }

  /**
   * Omits `cause` to protect the password: ioredis errors contain their command, and a server that does not support
   * AUTH echoes it.
   */
  #explained(error: unknown): SwarmError {
    const text = errorText(error instanceof AggregateError ? error.errors[0] : error);
    const message = sanitizeLine(text.replace(/(, with args| script: ).*/s, "")).slice(0, ERROR_LENGTH_MAX);
    const hint = ERROR_HINTS.find(([pattern]) => pattern.test(message))?.[1];
    const why = hint === undefined ? message : `${hint} (${message})`;
    return unavailable(`Redis at ${this.setting.address}: ${why}`);
  }
}

function clientOptions(url: RedisUrl, caPem: string, tries: number): Omit<RedisOptions, "replyMapping"> {
  const { db, hosts, isTls, password, sentinel, username } = url;
  const tls = caPem === "" ? {} : { ca: caPem };
  const common = {
    protocol: 2,
    db,
    username,
    password,
    disableClientInfo: true,
    lazyConnect: true,
    retryStrategy: null,
    enableOfflineQueue: false,
    enableReadyCheck: false,
    commandTimeout: TIMEOUT_MS,
    disconnectTimeout: 0,
  } as const;
  if (sentinel === undefined) {
    const host = hosts[0]?.host ?? "";
    const named = isIP(host) === 0 ? { ...tls, servername: host } : tls;
    return { ...common, ...hosts[0], ...(isTls ? { tls: named } : {}) };
  }
  // Each attempt starts with a different Sentinel, so that one unresponsive or stale Sentinel cannot fail them all.
  const first = tries % hosts.length;
  return {
    ...common,
    name: sentinel.master,
    sentinels: [...hosts.slice(first), ...hosts.slice(0, first)],
    sentinelUsername: sentinel.username,
    sentinelPassword: sentinel.password,
    sentinelCommandTimeout: SENTINEL_MS,
    sentinelRetryStrategy: () => null,
    updateSentinels: false,
    failoverDetector: true,
    ...(isTls ? { tls, sentinelTLS: tls, enableTLSForSentinelMode: true } : {}),
  };
}
