// A supervised HAProxy on loopback, with a configuration that returns a fixed text.

import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { type HaproxyProcessOptions, openHaproxyProcess } from "../../../agent/router/process/haproxy-process.ts";
import type { HaproxyProcess } from "../../../agent/router/types.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { createLogger } from "../../../proto/base/log.ts";
import { freePort } from "./ports.ts";
import { haproxyPath } from "./programs.ts";

export interface ProcessFixture {
  readonly haproxy: HaproxyProcess;
  readonly port: number;
  /** Opens the same directory again, as a new daemon does. */
  readonly reopen: (options?: Partial<HaproxyProcessOptions>) => HaproxyProcess;
  /** `lines` are added to the frontend, and may start further sections. */
  readonly configure: (body: string, lines?: readonly string[]) => Promise<void>;
  /** Requests a page on a new connection. */
  readonly fetch: (path?: string) => Promise<string>;
}

export async function processFixture(
  t: TestContext,
  options: Partial<HaproxyProcessOptions> = {},
): Promise<ProcessFixture> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-haproxy-"));
  // Longer than a socket address can be.
  const runDir = join(dir, "long".repeat(30));
  const logger = createLogger({ component: "test", level: "error", now: () => clock.now(), write: () => undefined });
  const reopen: ProcessFixture["reopen"] = (more) =>
    openHaproxyProcess({ runDir, haproxyPath: haproxyPath(), clock, logger, ...options, ...more });
  const haproxy = reopen();
  t.after(async () => {
    await haproxy.stop(AbortSignal.abort());
    await rm(dir, { recursive: true });
  });
  const port = await freePort();
  await mkdir(haproxy.directory, { recursive: true });
  const configure: ProcessFixture["configure"] = (body, lines = []) =>
    writeFile(
      join(haproxy.directory, "haproxy.cfg"),
      [
        ...["global", "maxconn 100", "nbthread 2", "noreuseport", ...haproxy.confinement],
        ...["defaults", "mode http", "timeout client 1m", "timeout server 1m", "timeout connect 5s"],
        ...["backend text", `http-request return status 200 content-type text/plain string ${body}`],
        ...["frontend web", `bind 127.0.0.1:${port}`, "default_backend text", ...lines, ""],
      ].join("\n"),
    );
  const fetch: ProcessFixture["fetch"] = (path = "/") =>
    new Promise((resolve, reject) => {
      const request = { host: "127.0.0.1", port, path, agent: false, signal: AbortSignal.timeout(30_000) };
      get(request, (response) => resolve(text(response))).on("error", reject);
    });
  return { haproxy, port, reopen, configure, fetch };
}
