// A real Redis, started by testcontainers on m1. The test and all nodes reach it at an address that is stable across
// restarts.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { REDIS_IMAGE, importRedis } from "../../support/servers/redis-image.ts";
import { eventually } from "./timeouts.ts";
import type { StandaloneNode } from "./standalone-node.ts";

export const REDIS_PASSWORD = "open-sesame";

const GUIDE = readFileSync(new URL("../../../docs/guide/redis.md", import.meta.url), "utf8");
const WORKER = /user tsswarm-worker .*/.exec(GUIDE)?.[0] ?? "";

/** The input of both URL flags: this URL, and the same with the guide's write-only user. */
export function bothUrls(url: string): string {
  return `${url}\n${url.replace(/\/\/([^@]*@)?/, "//tsswarm-worker:WORKER-PASSWORD@")}`;
}

export interface TestRedis {
  readonly port: number;
  /** host:port */
  readonly addr: string;
  readonly url: string;
  /** Runs redis-cli and returns its output. */
  cli(...words: readonly string[]): Promise<string>;
  signal(name: "STOP" | "CONT"): Promise<void>;
  kill(): Promise<void>;
  /** Starts it again with all acknowledged data. */
  start(): Promise<void>;
}

export interface TestRedisOptions {
  /** Extra lines for redis.conf. */
  readonly config?: (port: number) => readonly string[];
  /** By path. */
  readonly files?: Readonly<Record<string, string>>;
  readonly isSentinel?: boolean;
}

let imported: Promise<void> | undefined;
let nextPort = 6379;

/** The first argument is the result of `openTestcontainers`. */
export async function startRedis({ api, lab }: StandaloneNode, options: TestRedisOptions = {}): Promise<TestRedis> {
  const port = nextPort++;
  const { GenericContainer, Wait } = await import("testcontainers");
  await (imported ??= importRedis(api));
  const config = [`port ${port}`, "unixsocket /data/socket", `requirepass ${REDIS_PASSWORD}`, "appendonly yes"];
  if (options.isSentinel !== true) config.push(WORKER);
  const files = { ...options.files, "/data/redis.conf": [...config, ...(options.config?.(port) ?? [])].join("\n") };
  const container = await new GenericContainer(REDIS_IMAGE)
    .withExposedPorts({ container: port, host: port })
    .withCopyContentToContainer(Object.entries(files).map(([target, content]) => ({ target, content })))
    .withCommand(["redis-server", "/data/redis.conf", ...(options.isSentinel === true ? ["--sentinel"] : [])])
    .withWaitStrategy(Wait.forLogMessage(/ready to accept connections|Sentinel ID/i))
    .start();
  const cli: TestRedis["cli"] = async (...words) =>
    (await container.exec(["redis-cli", "-s", "/data/socket", "-a", REDIS_PASSWORD, ...words])).stdout.trim();
  const addr = `${lab.address("m1")}:${port}`;
  return {
    port,
    addr,
    cli,
    url: `redis://:${REDIS_PASSWORD}@${addr}`,
    signal: async (name) => {
      await api.ok(`POST /containers/${container.getId()}/kill?signal=${name}`);
    },
    kill: async () => {
      await api.ok(`POST /containers/${container.getId()}/kill`);
      await api.ok(`POST /containers/${container.getId()}/wait`);
    },
    start: async () => {
      await api.ok(`POST /containers/${container.getId()}/start`);
      await eventually(async () => (await cli("ping")) === "PONG" || undefined);
    },
  };
}

/** Configures the cluster to use this Redis. */
export async function setRedis({ lab }: StandaloneNode, { url }: TestRedis): Promise<void> {
  const flags = ["--redis-url-stdin", "--redis-worker-url-stdin"];
  const ran = await lab.tsswarm(lab.entryNode, ["swarm", "update", ...flags], { input: bothUrls(url) });
  assert.equal(ran.code, 0, ran.stderr);
}
