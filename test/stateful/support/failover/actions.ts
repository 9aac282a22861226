// The steps from which the faults of a database with automatic failover are made.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { labNodePaths } from "../../../../deploy/lab/lab.ts";
import { daemonPid } from "../../../../deploy/lab/process.ts";
import { LEASE_MS } from "../../../../proto/model/volume/lease.ts";
import type { TestLab } from "../../../cluster/support/test-lab.ts";
import { eventually } from "../../../cluster/support/timeouts.ts";
import { type Pair, guardOf, isFrozen } from "../../../volumes/support/protection.ts";
import type { Clients } from "./clients.ts";

export interface Scene extends Pair {
  readonly lab: TestLab;
  readonly clients: Clients;
}

/** Cuts the links first, so that no peer sees a connection close. */
export async function powerOff({ lab }: Scene, nodes: readonly string[]): Promise<void> {
  await Promise.all(nodes.map((node) => lab.cut(node, "both")));
  await Promise.all(nodes.map((node) => lab.powerOff(node)));
}

export async function bringBack({ lab }: Scene, nodes: readonly string[]): Promise<void> {
  for (const node of nodes) await lab.heal(node);
  const running = nodes.filter((node) => daemonPid(lab.lab, node) !== undefined);
  for (const node of running) signalDaemon(lab, node, "SIGCONT");
  await Promise.all(nodes.filter((node) => !running.includes(node)).map((node) => lab.start(node)));
}

export function signalDaemon({ lab }: TestLab, node: string, signal: NodeJS.Signals): void {
  process.kill(daemonPid(lab, node) ?? assert.fail(`no daemon runs on ${node}`), signal);
}

export function killGuard({ home, lab }: Scene, which: readonly ("guard" | "supervisor")[]): void {
  const pids = guardOf(lab, home) ?? assert.fail("no guard runs");
  // Stopped processes cannot react to each other's exit.
  for (const signal of ["SIGSTOP", "SIGKILL"]) for (const each of which) process.kill(pids[each], signal);
}

/** The standby keeps granting, but its disk accepts no transfer. */
export async function whileStalled({ lab, standby }: Scene, action: () => Promise<void>): Promise<void> {
  const pool = `${labNodePaths(lab.lab.name, standby).stateDir}/volumes/data/pool`;
  // On any other directory, fsfreeze would freeze the host's file system.
  await promisify(execFile)("mountpoint", [pool]);
  await promisify(execFile)("fsfreeze", ["--freeze", pool]);
  try {
    await action();
  } finally {
    await promisify(execFile)("fsfreeze", ["--unfreeze", pool]);
  }
}

export async function untilFrozen({ home, lab }: Scene): Promise<void> {
  await eventually(() => isFrozen(lab, home) || undefined);
}

export async function untilDisarmed({ home, lab }: Scene): Promise<void> {
  await eventually(() => guardOf(lab, home) === undefined || undefined, undefined, { stepMs: 500 });
  await lab.until((view) => view.volumes("data").find(({ protection }) => protection?.lost));
}

export async function untilBehind({ lab }: Scene): Promise<void> {
  await lab.until((view) => view.volumes("data").find(({ protection }) => protection?.isBehind));
}

export async function outlastsLease({ clients, home }: Scene): Promise<void> {
  await sleep(LEASE_MS + 5_000);
  await clients.untilWritten(home);
}
