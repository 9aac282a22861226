// Times a drain on real daemons, from the start of the command until the manager sees the node empty and every replica
// running elsewhere. Docker's time was recorded on a similar host, and Docker stops tasks first.

import { systemClock } from "../../proto/base/clock.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../proto/model/task/state.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";
import type { Bench } from "./main.ts";

const RUNS = 5;
const REPLICAS = 30;
const NODES = 5;
const DRAINED = "w4";
/** Docker Swarm's time in seconds. */
const PEER = 3.4;

export const bench: Bench = async (signal) => {
  const seconds: number[] = [];
  let fewest = REPLICAS;
  await BenchLab.with(
    { name: "drn", workers: NODES - 1 },
    async (lab) => {
      await lab.timeService({ name: "web", replicas: REPLICAS, flags: ["--stop-grace-period", "1s"] }, signal);
      for (let run = 0; run < RUNS; run += 1) {
        const found = await once(lab, signal);
        seconds.push(found.seconds);
        fewest = Math.min(fewest, found.fewest);
      }
    },
    signal,
  );
  const ours = rounded(median(seconds));
  const what = `drain of a node with ${REPLICAS / NODES} of ${REPLICAS} tasks`;
  const peer = { peer: PEER, peer_name: "docker swarm (recorded)", ratio: ratioOf({ ours, peer: PEER }) };
  return [
    { what, unit: "s", ours, ...peer, runs: RUNS },
    { what: "fewest replicas running meanwhile", unit: "tasks", ours: fewest, runs: RUNS },
  ];
};

async function once(
  lab: BenchLab,
  signal: AbortSignal,
): Promise<{ readonly seconds: number; readonly fewest: number }> {
  const share = REPLICAS / NODES;
  const nodeId = await lab.until((view) => {
    const id = view.node(DRAINED)?.id ?? "";
    return view.tasks("web").filter((task) => task.nodeId === id && isUp(task)).length >= share ? id : undefined;
  });
  let fewest = REPLICAS;
  const startedMs = systemClock.monotonicMs();
  const command = lab.tsswarm(["node", "drain", DRAINED], signal);
  await lab.until((view) => {
    const running = view.tasks("web").filter(isUp);
    fewest = Math.min(fewest, new Set(running.map(({ slot }) => slot)).size);
    const left = view.tasks("web").filter((task) => task.nodeId === nodeId && !isTerminal(task.status.state));
    return left.length === 0 && running.length >= REPLICAS ? true : undefined;
  });
  const seconds = (systemClock.monotonicMs() - startedMs) / 1_000;
  await command;
  await lab.tsswarm(["node", "update", "--availability", "active", DRAINED], signal);
  // New tasks go to the emptiest node, so scaling up and back down restores the node's share.
  await lab.tsswarm(
    ["service", "update", "--force", "--update-parallelism", "0", "--update-monitor", "0s", "web"],
    signal,
  );
  return { seconds, fewest };
}

function isUp(task: NormalizedTask): boolean {
  return task.status.state === TaskState.RUNNING;
}
