// Times recovery from a worker's power loss, until the manager sees all its tasks running elsewhere. Uses real daemons
// with default settings. The peer's time was recorded on a similar host.

import { systemClock } from "../../proto/base/clock.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";
import type { Bench } from "./main.ts";

const RUNS = 5;
const REPLICAS = 6;
const LOST = "w3";
/** Docker Swarm's time in seconds. */
const PEER = 20.7;

export const bench: Bench = async (signal) => {
  const seconds = await BenchLab.with(
    { name: "off", workers: 3 },
    async (lab) => {
      const found: number[] = [];
      while (found.length < RUNS) found.push(await once(lab, signal));
      return found;
    },
    signal,
  );
  const ours = rounded(median(seconds));
  const ratio = ratioOf({ ours, peer: PEER });
  const rows = { unit: "s", peer: PEER, peer_name: "docker swarm (recorded)", runs: RUNS };
  return [
    { what: "worker powered off to its tasks elsewhere", ...rows, ours, ratio },
    { what: "the longest of these runs", unit: "s", ours: rounded(Math.max(...seconds)), runs: RUNS },
  ];
};

async function once(lab: BenchLab, signal: AbortSignal): Promise<number> {
  const nodeId = await lab.until((view) => {
    const node = view.node(LOST);
    return node?.status.state === NodeStatus_State.READY ? node.id : undefined;
  });
  await lab.timeService({ name: "web", replicas: REPLICAS }, signal);
  const lost = await lab.until((view) => {
    const on = view.wanted("web").filter((task) => task.nodeId === nodeId);
    return on.length > 0 ? on : undefined;
  });
  const offMs = systemClock.monotonicMs();
  await lab.powerOff(LOST, signal);
  await lab.until((view) => {
    const running = view
      .wanted("web")
      .filter(({ id, status }) => status.state === TaskState.RUNNING && !lost.some((task) => task.id === id));
    const elsewhere = running.filter((task) => task.nodeId !== nodeId);
    return elsewhere.length === REPLICAS && elsewhere.length === running.length ? true : undefined;
  });
  const seconds = (systemClock.monotonicMs() - offMs) / 1_000;
  await lab.powerOn(LOST, signal);
  await lab.remove("web", signal);
  return seconds;
}
