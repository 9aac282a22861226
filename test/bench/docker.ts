// Compares the Engine API of tsswarm and Debian's dockerd with the same direct calls, in interleaved rounds. Both use
// the default bridge. dockerd writes no firewall rules, which favors it.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { json } from "node:stream/consumers";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import type { Bench } from "./main.ts";
import type { BenchRow } from "./support/row.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { Docker } from "./support/docker.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";
import { memoryOf } from "./support/process-memory.ts";

const RUNS = 31;
const WARM_UP = 5;
const STOPPED = 1_000;
const RUNNING = 50;

interface Daemon {
  readonly api: ApiClient;
  readonly pid: number;
}

/** Ours, then the peer. */
type Both = readonly [Daemon, Daemon];

export const bench: Bench = (signal) =>
  BenchLab.with(
    { name: "docker", workers: 0 },
    (lab) => {
      const ours = { api: new ApiClient(labNodePaths(lab.lab.name, "m1").socket), pid: lab.pidOf("m1") };
      return Docker.with(({ pid, socket }) => compare([ours, { api: new ApiClient(socket), pid }]), signal, {
        runsContainers: true,
      });
    },
    signal,
  );

async function compare(both: Both): Promise<readonly BenchRow[]> {
  assert.equal((await both[1].api.call("POST /images/load", readFileSync(demoImage()))).status, 200);
  const rows = [await timed("run --rm true", both, runRemoving), await timed("run true, then rm", both, runThenRemove)];
  for (const { api } of both) await api.ok(`POST /containers/${await runIdle(api)}/rename?name=idle`);
  rows.push(await timed("exec true", both, exec));
  for (const { api } of both) await api.ok("DELETE /containers/idle?force=1");
  const what = "memory per running container: its shim, and what the daemon grows by";
  rows.push(rowOf({ what, unit: "MB", runs: 1 }, [await memoryEach(both[0]), await memoryEach(both[1])]));
  for (const { api } of both) {
    for (let made = 0; made < STOPPED; made++) await create(api, { Cmd: ["true"] });
    assert.equal((await api.ok<unknown[]>("GET /containers/json?all=1")).length, STOPPED);
  }
  rows.push(await timed("list of 1,000 containers", both, (api) => api.call("GET /containers/json?all=1")));
  return [...rows, await timed("run --rm true beside 1,000 containers", both, runRemoving)];
}

async function timed(what: string, both: Both, action: (api: ApiClient) => Promise<unknown>): Promise<BenchRow> {
  const times = both.map((): number[] => []);
  for (let round = -WARM_UP; round < RUNS; round++) {
    for (const [index, { api }] of both.entries()) {
      const startedMs = performance.now();
      await action(api);
      if (round >= 0) times[index]?.push(performance.now() - startedMs);
    }
  }
  return rowOf({ what, unit: "ms", runs: RUNS }, times.map(median));
}

function rowOf(row: Omit<BenchRow, "ours">, [ours = NaN, peer = NaN]: readonly number[]): BenchRow {
  return { ...row, ours: rounded(ours), peer: rounded(peer), peer_name: "dockerd", ratio: ratioOf({ ours, peer }) };
}

async function create(api: ApiClient, config: object): Promise<string> {
  return (await api.ok<{ Id: string }>("POST /containers/create", { Image: "tsswarm/demo:1", ...config })).Id;
}

async function runTrue(api: ApiClient, { AutoRemove }: { readonly AutoRemove: boolean }): Promise<string> {
  const id = await create(api, { Cmd: ["true"], HostConfig: { AutoRemove } });
  const waiting = await api.open(`POST /containers/${id}/wait?condition=${AutoRemove ? "removed" : "next-exit"}`);
  await api.ok(`POST /containers/${id}/start`);
  assert.partialDeepStrictEqual(await json(waiting), { StatusCode: 0 });
  return id;
}

function runRemoving(api: ApiClient): Promise<string> {
  return runTrue(api, { AutoRemove: true });
}

async function runThenRemove(api: ApiClient): Promise<void> {
  await api.ok(`DELETE /containers/${await runTrue(api, { AutoRemove: false })}`);
}

async function runIdle(api: ApiClient): Promise<string> {
  const id = await create(api, { Cmd: ["sleep", "3600"] });
  await api.ok(`POST /containers/${id}/start`);
  return id;
}

async function exec(api: ApiClient): Promise<void> {
  const { Id } = await api.ok<{ Id: string }>("POST /containers/idle/exec", { Cmd: ["true"], AttachStdout: true });
  await api.call(`POST /exec/${Id}/start`, {});
  assert.partialDeepStrictEqual(await api.ok(`GET /exec/${Id}/json`), { ExitCode: 0 });
}

async function memoryEach({ api, pid }: Daemon): Promise<number> {
  const beforeMb = memoryOf(pid).shareMb;
  const ids: string[] = [];
  while (ids.length < RUNNING) ids.push(await runIdle(api));
  let totalMb = Math.max(0, memoryOf(pid).shareMb - beforeMb);
  for (const id of ids) {
    const { State } = await api.ok<{ State: { Pid: number } }>(`GET /containers/${id}/json`);
    const shim = /^PPid:\s+(\d+)$/m.exec(readFileSync(`/proc/${State.Pid}/status`, "utf8"))?.[1];
    totalMb += memoryOf(Number(shim)).shareMb;
  }
  for (const id of ids) await api.ok(`DELETE /containers/${id}?force=1`);
  return totalMb / RUNNING;
}
