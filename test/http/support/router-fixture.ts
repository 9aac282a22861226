// A router with a real HAProxy on loopback.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { abortConnections } from "../../../agent/router/process/abort-connections.ts";
import { openHaproxyProcess } from "../../../agent/router/process/haproxy-process.ts";
import { openRouter } from "../../../agent/router/router.ts";
import type { HaproxyProcess, Router } from "../../../agent/router/types.ts";
import { UserAuthority } from "../../../manager/mechanisms/ca/user-authority.ts";
import { NetworkWorker } from "../../../native/index.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import type { CertificateEntry, RouterReport } from "../../../proto/gen/routes.ts";
import { addLatencies } from "../../../proto/model/routes/latency.ts";
import { type TableContent, certificateEntry, routingTable } from "../../support/fixtures/routing-table.ts";
import { type Answer, type RequestOptions, send } from "./http-client.ts";
import { freePort } from "./ports.ts";
import { haproxyPath } from "./programs.ts";

const WAIT_MS_MAX = 30_000;
const NEVER = new AbortController().signal;

export interface Totals {
  readonly requests: number;
  readonly errors: number;
  readonly latencyCounts: readonly number[];
}

export class RouterFixture {
  readonly process: HaproxyProcess;
  readonly reports: RouterReport[] = [];
  /** Everything sent to the current worker. */
  readonly commands: string[] = [];
  readonly ports: { httpPort: number; httpsPort: number };
  /** The host:port of tasks that health checks do not reach. */
  readonly unreachable: Set<string> = new Set();
  /** The ports that a firewall would open. */
  openPorts: readonly number[] | undefined;
  router: Router;
  #sequence = 0;

  static async open(t: TestContext): Promise<RouterFixture> {
    const runDir = await mkdtemp(join(tmpdir(), "tsswarm-router-"));
    const fixture = new RouterFixture(runDir, { httpPort: await freePort(), httpsPort: await freePort() });
    t.after(async () => {
      await fixture.router.stop({ remove: true }, AbortSignal.abort());
      await rm(runDir, { recursive: true });
    });
    return fixture;
  }

  private constructor(runDir: string, ports: RouterFixture["ports"]) {
    this.ports = ports;
    this.process = openHaproxyProcess({ runDir, haproxyPath: haproxyPath(), clock, logger });
    const worker = this.process.worker.bind(this.process);
    this.process.worker = (line, signal) => {
      this.commands.push(line);
      return worker(line, signal);
    };
    this.router = this.#openRouter();
  }

  /** Returns the table's sequence. */
  update(content: TableContent): number {
    this.router.update(routingTable({ ...content, config: { ...this.ports, ...content.config } }, ++this.#sequence));
    return this.#sequence;
  }

  /** Returns the first report that acknowledges the table, which must have no error unless one is expected. */
  async serve(content: TableContent, error: RegExp = /^$/): Promise<RouterReport> {
    const sequence = this.update(content);
    const report = await this.untilReport(({ appliedSequence }) => appliedSequence === sequence);
    assert.match([report.error, ...report.routeErrors.map(({ message }) => message)].join(""), error);
    return report;
  }

  /** Considers only reports that arrive after the call. */
  async untilReport(isWanted: (report: RouterReport) => boolean): Promise<RouterReport> {
    const start = this.reports.length;
    const endMs = clock.monotonicMs() + WAIT_MS_MAX;
    while (clock.monotonicMs() < endMs) {
      await sleep(5);
      const found = this.reports.slice(start).find(isWanted);
      if (found !== undefined) return found;
    }
    throw new Error(`no such report; the last was ${JSON.stringify(this.reports.at(-1))}`);
  }

  /** Waits for a measurement that starts after the call, and returns each task's totals since the first report. */
  async totals(): Promise<Map<string, Totals>> {
    for (let count = 0; count < 2; count++) await this.untilReport(({ intervalMs }) => intervalMs > 0);
    const totals = new Map<string, Totals>();
    for (const { errors, latencyCounts, requests, taskId } of this.reports.flatMap(({ traffic }) => traffic)) {
      const before = totals.get(taskId);
      totals.set(taskId, {
        requests: requests + (before?.requests ?? 0),
        errors: errors + (before?.errors ?? 0),
        latencyCounts: addLatencies(latencyCounts, before?.latencyCounts ?? []),
      });
    }
    return totals;
  }

  /** The new router has no table yet. */
  async restartDaemon(): Promise<void> {
    await this.router.stop({ remove: false }, NEVER);
    this.router = this.#openRouter();
  }

  workers(): ReturnType<HaproxyProcess["workers"]> {
    return this.process.workers(NEVER);
  }

  http(host: string, path: string = "/", options: Partial<RequestOptions> = {}): Promise<Answer> {
    return send({ port: this.ports.httpPort, host, path, ...options });
  }

  https(host: string, path: string = "/", options: Partial<RequestOptions> = {}): Promise<Answer> {
    return send({ port: this.ports.httpsPort, host, path, servername: host, ...options });
  }

  #openRouter(): Router {
    const report = (sent: RouterReport): Promise<void> => Promise.resolve(void this.reports.push(sent));
    const reaches = (addr: string): Promise<boolean> => Promise.resolve(!this.unreachable.has(addr));
    return openRouter({
      process: this.process,
      report,
      reaches,
      onPorts: (ports) => (this.openPorts = ports),
      disconnect,
      listenAddresses: ["127.0.0.1", "::1"],
      clock,
      logger,
    });
  }
}

async function disconnect(addrs: ReadonlySet<string>): Promise<void> {
  const kernel = new NetworkWorker();
  try {
    await abortConnections(kernel, addrs);
  } finally {
    await kernel.stop();
  }
}

/** An entry for `host` with a certificate from a new CA. */
export async function issued(host: string, names: readonly string[] = [host]): Promise<CertificateEntry> {
  const authority = new UserAuthority({ clock, random: systemRandom });
  const { certPem, keyPem } = await authority.issueServer(await authority.createRoot(), names);
  return certificateEntry(host, { chainPem: certPem, keyPem });
}
