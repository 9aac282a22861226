// A lab of three real managers with simulated workers, and what the fleet benchmark reads from it.

import { readFileSync } from "node:fs";
import { labNodePaths } from "../../../../deploy/lab/lab.ts";
import { type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { BenchLab } from "../bench-lab.ts";
import { ManagerGroup } from "../manager-group.ts";
import { FleetWorkers } from "./workers.ts";

export interface Fleet {
  readonly lab: BenchLab;
  readonly managers: ManagerGroup;
  readonly workers: FleetWorkers;
  readonly signal: AbortSignal;
}

export function withFleet<T>(nodes: number, body: (fleet: Fleet) => Promise<T>, signal: AbortSignal): Promise<T> {
  const run = async (lab: BenchLab): Promise<T> => {
    const managers = new ManagerGroup(lab);
    try {
      await using workers = new FleetWorkers(lab.lab, signal);
      const { rootCa } = await (await managers.leading(signal)).control.getCluster({}, { signal });
      // The default pools hold 224 networks.
      await lab.tsswarm(["swarm", "update", "--default-addr-pool", "10.128.0.0/9"], signal);
      await workers.start(nodes, rootCa?.joinTokenWorker ?? "");
      return await body({ lab, managers, workers, signal: workers.signal });
    } finally {
      managers.close();
    }
  };
  return BenchLab.with({ name: "fleet", managers: 3, workers: 0 }, run, signal);
}

export async function listTasks(
  { managers, signal }: Fleet,
  services: readonly string[] = [],
): Promise<readonly NormalizedTask[]> {
  const { control } = await managers.leading(signal);
  const filters = services.length === 0 ? [] : [{ key: "service", values: services }];
  return (await collectPages(control.listTasks({ filters }, { signal }))).tasks.map(normalizeTask);
}

/** Returns the Unix times, in order, at which any manager logged the text. Unlike a watch, logs cover restarts. */
export function loggedAtMs({ lab: { lab } }: Fleet, text: "node is down" | "elected leader"): readonly number[] {
  return lab.nodes
    .flatMap(({ name }) => readFileSync(labNodePaths(lab.name, name).log, "utf8").split("\n"))
    .flatMap((line) => (line.includes(`: ${text} `) ? Date.parse(line.split(" ")[0] ?? "") : []))
    .sort((a, b) => a - b);
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
