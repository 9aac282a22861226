// One connection to Redis, made when it is needed and given up at a failure. ioredis is loaded here alone; it neither queues nor tries
// again, for its queues have no bound and what it sends twice is stored twice.

import { isIP } from "node:net";
import type { Redis, RedisOptions } from "ioredis";
import { abortable, withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import { plainLine } from "../../proto/base/plain-text.ts";
import type { RedisSetting } from "../../proto/gen/redis.ts";
import { type RedisUrl, parseRedisUrl } from "../../proto/model/redis-url.ts";

/** For connecting, and for each command. */
const ANSWER_MS = 5_000;
const SENTINEL_MS = 1_500;
const ERROR_LENGTH_MAX = 300;

const MEANINGS: readonly (readonly [RegExp, string])[] = [
  [/\bOOM /, "it is full, raise its maxmemory"],
  [/sentinels.*(WRONGPASS|NOAUTH)/, "check sentinelPassword in the URL"],
  [/sentinels/, "no Sentinel names a master, check the hosts and the master's name"],
  [/WRONGPASS|NOAUTH/, "check the user and password in the URL"],
  [/NOPERM|can't (run|access)/, "its ACL allows the user too little"],
  [/READONLY/, "it is a replica, name the master or its Sentinels"],
  [/MOVED|CROSSSLOT|CLUSTERDOWN/, "Redis Cluster is not supported"],
  [/connecting took|wrong version number/, "check the host, the port and whether it expects TLS"],
  [/Connection is closed|ECONNRESET/, "it hung up; if it expects TLS, use rediss://"],
  [/self.signed|unable to (verify|get)/, "give the authority of its certificate with --redis-ca"],
];

export class Connection {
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
  ask<T>(commands: (client: Redis) => Promise<T>, signal: AbortSignal): Promise<T> {
    return abortable(this.#ask(commands), signal);
  }

  close(): void {
    this.#closed.abort(new Error("this node no longer uses it"));
    this.#client?.disconnect();
  }

  async #ask<T>(commands: (client: Redis) => Promise<T>): Promise<T> {
    const ready = (this.#ready ??= this.#connect());
    try {
      return await commands(await ready);
    } catch (error) {
      // One that is full still serves readers.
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
    // Only the event has the cause, and only it tells of a database that could not be selected.
    const connected = new Promise((resolve, reject) => {
      // To a long command without a password Redis answers with a protocol error; to a short one, with the reason.
      client
        .on("error", reject)
        .connect()
        .then(() => client.ping())
        .then(resolve, reject);
    });
    const bound = { clock: this.#clock, ms: ANSWER_MS, what: "connecting", parent };
    await withDeadline(bound, (signal) => abortable(connected, signal));
    return client.once("end", () => {
      if (this.#client === client) this.#drop();
      this.#onEnd();
    });
  }

  /** Without a `cause`: errors of ioredis hold their command, and a server that does not know AUTH quotes it. */
  #explained(error: unknown): SwarmError {
    const text = errorText(error instanceof AggregateError ? error.errors[0] : error);
    const said = plainLine(text.replace(/(, with args| script: ).*/s, "")).slice(0, ERROR_LENGTH_MAX);
    const meaning = MEANINGS.find(([pattern]) => pattern.test(said))?.[1];
    const why = meaning === undefined ? said : `${meaning} (${said})`;
    return new SwarmError("Unavailable", `Redis at ${this.setting.address}: ${why}`);
  }
}

function clientOptions(url: RedisUrl, caPem: string, tries: number): Omit<RedisOptions, "replyMapping"> {
  const { db, hosts, isTls, password, sentinel, username } = url;
  const tls = caPem === "" ? {} : { ca: caPem };
  const common = {
    protocol: 2,
    ...{ db, username, password, disableClientInfo: true },
    ...{ lazyConnect: true, retryStrategy: null, enableOfflineQueue: false, enableReadyCheck: false },
    ...{ commandTimeout: ANSWER_MS, disconnectTimeout: 0 },
  } as const;
  if (sentinel === undefined) {
    const host = hosts[0]?.host ?? "";
    const named = isIP(host) === 0 ? { ...tls, servername: host } : tls;
    return { ...common, ...hosts[0], ...(isTls ? { tls: named } : {}) };
  }
  // Each try begins with another one, so that one that is silent or out of date does not spoil them all.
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
