// A background load from the lab's switch: ten HTTP requests per second to each port of each node, each on a new
// connection and without retries, and about 20 inserts per second into the database.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { switchNamespace } from "../../../deploy/lab/lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { psqlCommands, query } from "./database.ts";
import type { LoadEvent, LoadPlan } from "./load-worker.ts";
import { SITE } from "./stacks.ts";
import { NODES, type SwarmLab } from "./swarm-lab.ts";

const WORKER = join(import.meta.dirname, "load-worker.ts");
const DURATION_MS_MAX = 600_000;

type Events<Kind> = readonly Extract<LoadEvent, { readonly kind: Kind }>[];

export interface LoadResult {
  /** The number of responses and failures. */
  readonly requests: number;
  /** After the site, a body has the line "web ENGINE HOSTNAME", and on port 8081 also "edge ENGINE HOSTNAME". */
  readonly responses: Events<"response">;
  readonly failures: Events<"failure">;
  readonly acknowledged: Events<"insert">;
  /** Includes the time from the last acknowledgement to the stop. */
  readonly longestInsertGapMs: number;
}

export interface Load {
  /** Waits for an acknowledgement that arrives after this call. */
  untilWritable(): Promise<void>;
  /** Waits for the requests in progress. Fails if the load has already stopped at its time limit. */
  stop(): Promise<LoadResult>;
}

/** Resolves after the first insert. IDs continue after those in the table, so only one load can run at a time. */
export async function startLoad(swarm: SwarmLab, ports: readonly number[] = [8080, 8081]): Promise<Load> {
  const plan: LoadPlan = {
    urls: ports.flatMap((port) => NODES.map((node) => `http://${swarm.lab.address(node)}:${port}/`)),
    psqlCommands: psqlCommands(swarm),
    site: SITE,
    firstId: Number(await query(swarm, "SELECT greatest(max(id), 0) + 1 FROM ledger")),
    durationMsMax: DURATION_MS_MAX,
  };
  const net = `--net=/run/netns/${switchNamespace(swarm.lab.lab.name)}`;
  const worker = spawn("nsenter", [net, process.execPath, WORKER, JSON.stringify(plan)], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const closed = once(worker, "close");
  const end = async (): Promise<void> => {
    worker.stdin.destroy();
    await closed;
  };
  swarm.cleanups.defer(end);
  const events: LoadEvent[] = [];
  createInterface(worker.stdout).on("line", (line) => events.push(JSON.parse(line) as LoadEvent));
  const load: Load = {
    async untilWritable() {
      const { length } = events;
      await eventually(
        () => events.slice(length).find(({ kind }) => kind === "insert"),
        () => "the database acknowledges an insert",
      );
    },
    async stop() {
      const stoppedAtMs = Date.now();
      assert.equal(worker.exitCode ?? worker.signalCode, null, "the load has already stopped");
      await end();
      return summarize(events, stoppedAtMs);
    },
  };
  await load.untilWritable();
  return load;
}

function summarize(events: readonly LoadEvent[], stoppedAtMs: number): LoadResult {
  const responses = events.filter((event) => event.kind === "response");
  const failures = events.filter((event) => event.kind === "failure");
  const acknowledged = events.filter((event) => event.kind === "insert");
  const gapsMs = acknowledged.map(({ atMs }, index) => (acknowledged[index + 1]?.atMs ?? stoppedAtMs) - atMs);
  const longestInsertGapMs = Math.max(0, ...gapsMs);
  return { requests: responses.length + failures.length, responses, failures, acknowledged, longestInsertGapMs };
}
