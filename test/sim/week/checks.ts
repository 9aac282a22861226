// Compares the results of history queries with the simulated week's own record.

import assert from "node:assert/strict";
import { defined } from "../../../proto/base/assert.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import type { FastCluster } from "./cluster.ts";
import { Fingerprint } from "./fingerprint.ts";
import { DAY_MS, type Moment, type WeekRecord, must } from "./week.ts";

interface ServiceDiff {
  readonly Type: string;
  readonly Name: string;
  readonly Fields: readonly string[];
  readonly Edits: readonly { readonly Time: string }[];
  readonly Tasks: { readonly Failed: number };
}

const stamp = (atMs: number): string => new Date(atMs).toISOString();

export async function checkWeek(cluster: FastCluster, record: WeekRecord): Promise<void> {
  const expired = await cluster.command(`node ls --at ${stamp(record.moments[0]?.atMs ?? 0)}`);
  assert.deepEqual([expired.code, expired.out], [1, ""], "the first hours have expired");
  assert.match(expired.err, /history reaches back to/);
  assert.deepEqual(cluster.historyStore.history.reach().gaps, []);
  const week = record.moments.filter(({ atMs }) => atMs >= cluster.clock.now() - 7 * DAY_MS);
  await checkEveryMoment(cluster, week);
  await checkCommands(cluster, week);
  await checkDiff(cluster, record);
}

/** Reads the history once, because loading ten thousand states separately would take half an hour. */
async function checkEveryMoment({ historyStore: { history } }: FastCluster, moments: readonly Moment[]): Promise<void> {
  const first = await history.stateAt(defined(moments[0], "the week has moments").atMs, LOCAL.signal);
  const fingerprint = new Fingerprint(first);
  let next = 0;
  const checkBefore = (endMs: number): void => {
    for (let moment = moments[next]; moment !== undefined && moment.atMs < endMs; moment = moments[(next += 1)])
      assert.equal(fingerprint.sum, moment.fingerprint, `the state at ${stamp(moment.atMs)}`);
  };
  for await (const commit of history.commits({ from: { afterIndex: first.version }, until: "now" }, LOCAL.signal)) {
    checkBefore(commit.atMs);
    fingerprint.add(commit.events);
  }
  checkBefore(Infinity);
}

async function checkCommands(cluster: FastCluster, moments: readonly Moment[]): Promise<void> {
  assert.ok(moments.some(({ printed }) => printed !== undefined));
  for (const { atMs, fingerprint, printed } of moments) {
    if (printed === undefined) continue;
    const view = await cluster.historyStore.history.stateAt(atMs, LOCAL.signal);
    assert.equal(new Fingerprint(view).sum, fingerprint, `the state at ${stamp(atMs)}`);
    for (const [line, out] of printed) assert.equal(await must(cluster, `${line} --at ${stamp(atMs)}`), out);
  }
}

async function checkDiff(cluster: FastCluster, { deploys, failures }: WeekRecord): Promise<void> {
  const untilMs = cluster.clock.now() - DAY_MS;
  const lines = (await must(cluster, "diff --since 2d --until 1d --format json")).trim().split("\n");
  const told = lines.map((line) => JSON.parse(line) as ServiceDiff).filter(({ Type }) => Type === "service");
  for (const [name, own] of Map.groupBy(deploys, ({ service }) => service)) {
    const counts = ({ atMs, service }: WeekRecord["failures"][number]): boolean =>
      service === name && atMs > untilMs - DAY_MS && atMs <= untilMs;
    const [before, after] = [untilMs - DAY_MS, untilMs].map(
      (ms) => own.findLast(({ atMs }) => atMs <= ms)?.image ?? `registry.example/shop/${name}:0`,
    );
    const diff = told.find(({ Name }) => Name === name);
    assert.deepEqual(diff?.Fields ?? [], before === after ? [] : [`~ task.container.image: ${before} -> ${after}`]);
    assert.deepEqual(
      diff?.Edits.map(({ Time }) => Time) ?? [],
      own.filter(counts).map(({ atMs }) => stamp(atMs)),
    );
    assert.equal(diff?.Tasks.Failed ?? 0, failures.filter(counts).length, `failures of ${name}`);
  }
}
