// Simulates just over a week of deploys, task failures and node outages, and keeps a record that is independent of the
// history code.

import assert from "node:assert/strict";
import { findService } from "../../../manager/lifecycle/services/services.ts";
import { defined } from "../../../proto/base/assert.ts";
import { NodeDescription, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { newId } from "../../../proto/model/ids.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { addNode } from "../../support/manager/cluster-state.ts";
import type { FastCluster } from "./cluster.ts";
import { Fingerprint } from "./fingerprint.ts";

export const MINUTE_MS = 60_000;
export const DAY_MS = 86_400_000;
/** Longer than a week, so that the first hours expire. */
const WEEK_DAYS = 7.25;

export interface Size {
  readonly nodes: number;
  readonly services: number;
  readonly replicas: number;
  /** The state is recorded after each step, and a service is deployed at every tenth. */
  readonly stepMs: number;
}

export const BUSY: Size = { nodes: 100, services: 100, replicas: 20, stepMs: MINUTE_MS };

export interface Moment {
  readonly atMs: number;
  readonly fingerprint: number;
  /** The output at that time, by command line. Only some steps have it. */
  readonly printed?: ReadonlyMap<string, string>;
}

export interface WeekRecord {
  readonly moments: Moment[];
  readonly deploys: { readonly atMs: number; readonly service: string; readonly image: string }[];
  readonly failures: { readonly atMs: number; readonly service: string }[];
}

const PRINTED_MOMENTS = 12;

export async function liveWeek(cluster: FastCluster, size: Size, days: number = WEEK_DAYS): Promise<WeekRecord> {
  const { clock, random, store } = cluster;
  await populate(cluster, size);
  const record: WeekRecord = { moments: [], deploys: [], failures: [] };
  const fingerprint = new Fingerprint(store.view());
  store.subscribe(({ events }) => fingerprint.add(events));
  const pick = <T>(list: readonly T[]): T => defined(list[random.int(0, list.length)], "there is one to pick");
  const steps = (days * DAY_MS) / size.stepMs;
  let [service, lostNode] = ["", ""];
  for (let step = 0; step < steps; step += 1) {
    const atMs = clock.now();
    if (step % 10 === 0) {
      service = `app${random.int(0, size.services)}`;
      const image = `registry.example/shop/${service}:${step + 1}`;
      await must(cluster, `service update -d --no-resolve-image --image ${image} ${service}`);
      record.deploys.push({ atMs, service, image });
    }
    if (step % 30 === 7) {
      const tasks = store.view().tasks.byService(findService(store.view(), service).id);
      await cluster.fail(pick(tasks.filter(({ status }) => status.state === TaskState.RUNNING)));
      record.failures.push({ atMs, service });
    }
    if (step % 240 === 15)
      await cluster.setNodeState((lostNode = pick(store.view().nodes.all()).id), NodeStatus_State.DOWN);
    if (step % 240 === 35) await cluster.setNodeState(lostNode, NodeStatus_State.READY);
    await cluster.live(size.stepMs - 1);
    const moment = { atMs: clock.now(), fingerprint: fingerprint.sum };
    const isPrinted = step % Math.floor(steps / PRINTED_MOMENTS) === 0;
    record.moments.push(isPrinted ? { ...moment, printed: await print(cluster, service) } : moment);
    await cluster.live(1);
  }
  return record;
}

export async function populate(cluster: FastCluster, size: Omit<Size, "stepMs">): Promise<void> {
  const { random, store } = cluster;
  for (let node = 0; node < size.nodes; node += 1)
    await addNode(store, newId(random), { description: NodeDescription.create({ hostname: `node${node}` }) });
  await must(cluster, "network create -d overlay shop");
  for (let service = 0; service < size.services; service += 1) {
    const env = Array.from({ length: 8 }, (_, at) => `-e SETTING_${at}=${newId(random)}`).join(" ");
    const flags = `--replicas ${size.replicas} --network shop --update-parallelism 4 --update-delay 20s ${env}`;
    await must(
      cluster,
      `service create -d --no-resolve-image --name app${service} ${flags} registry.example/shop/app${service}:0`,
    );
  }
  await cluster.live(MINUTE_MS);
}

async function print(cluster: FastCluster, service: string): Promise<ReadonlyMap<string, string>> {
  const printed = new Map<string, string>();
  for (const line of [`service ps ${service}`, "service ls", "node ls"]) printed.set(line, await must(cluster, line));
  return printed;
}

/** Runs a command that must succeed and returns its output. */
export async function must(cluster: FastCluster, line: string): Promise<string> {
  const { code, err, out } = await cluster.command(line);
  assert.equal(code, 0, `${line}: ${err}`);
  return out;
}
