// Simulates an autoscaled service second by second, with the real passes, two routers and random request arrivals. Tests
// and the HTTP benchmark share it.

import { REVIEW_MS } from "../../../manager/features/autoscale/advisor.ts";
import { type Random, seededRandom } from "../../../proto/base/random.ts";
import { parseAutoscale } from "../../../proto/fields/autoscale.ts";
import type { ScalingDecision } from "../../../proto/gen/objects.ts";
import { RouterReport } from "../../../proto/gen/routes.ts";
import { ServiceSpec } from "../../../proto/gen/specs.ts";
import { type NormalizedTask, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { VERSION } from "../../../proto/model/levels.ts";

export const SERVICE_ID = "web";
const NODE_IDS = ["n1", "n2"] as const;
const DAY_S = 86_400;
/** Scaling up this soon after scaling down means that the step down was a mistake, unless the load jumped. */
const OSCILLATION_MS = 600_000;

/** The load during one second. */
export interface Second {
  /** The mean rate. The counts vary around it. */
  readonly requests?: number;
  readonly open?: number;
  /** Spread evenly over the running tasks. */
  readonly cpus?: number;
  readonly taskUsage?: (task: NormalizedTask) => { readonly cpus?: number; readonly memoryBytes?: number };
  /** This node sends nothing. */
  readonly silent?: string;
  readonly intervalMs?: number;
}

export class AutoscaleSimulation {
  readonly decisions: ScalingDecision[] = [];
  readonly cluster: FakeCluster;
  readonly serviceId: string;
  routerIds: readonly string[] = NODE_IDS;
  /** How often the advisor woke the passes. */
  wakes = 0;
  readonly #random: Random;

  constructor(cluster: FakeCluster, serviceId: string, seed = 1) {
    this.cluster = cluster;
    this.serviceId = serviceId;
    this.#random = seededRandom(seed);
    cluster.store.subscribe(({ events }) => {
      for (const { kind, object, old } of events)
        if (kind === "service" && object.scaling !== undefined && object.scaling.atMs !== old?.scaling?.atMs)
          this.decisions.push(object.scaling);
    });
  }

  /** `policy` is the value of --autoscale. */
  static start(
    policy: string,
    options: { readonly replicas?: number; readonly seed?: number } = {},
  ): AutoscaleSimulation {
    const cluster = new FakeCluster();
    for (const id of NODE_IDS) {
      cluster.addNode(id);
      cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
    }
    const spec = ServiceSpec.fromPartial({
      name: SERVICE_ID,
      task: { container: { image: "web:1" } },
      mode: { $case: "replicated", value: { replicas: options.replicas ?? 2 } },
    });
    cluster.createService(
      SERVICE_ID,
      normalizeServiceSpec({ ...spec, autoscale: parseAutoscale(policy, "the policy") }),
    );
    cluster.settle();
    return new AutoscaleSimulation(cluster, SERVICE_ID, options.seed);
  }

  get replicas(): number {
    return this.cluster.replicas(this.serviceId);
  }

  get why(): string {
    const { advisor, nowMs, view } = this.cluster;
    return advisor.explain(view, this.cluster.service(this.serviceId), nowMs).join("\n");
  }

  run(seconds: number, load: Second = {}): void {
    const { cluster } = this;
    for (let second = 0; second < seconds; second += 1) {
      cluster.nowMs += REVIEW_MS;
      cluster.advisor.track(cluster.service(this.serviceId));
      for (const nodeId of NODE_IDS) if (nodeId !== load.silent) this.#sample(nodeId, load);
      if (cluster.advisor.review(cluster.view, this.routerIds, cluster.nowMs)) this.reconcile();
    }
  }

  /** A router reports a held request. Returns whether that wakes the passes. */
  hold(): boolean {
    const { advisor, nowMs, view } = this.cluster;
    const report = RouterReport.fromPartial({ waitingServiceIds: [this.serviceId] });
    return advisor.takeReport(view, { nodeId: NODE_IDS[0], report }, nowMs);
  }

  /** Runs the passes and the agents without advancing time. */
  reconcile(): void {
    this.wakes += 1;
    while (this.cluster.run() || this.cluster.step());
  }

  #sample(nodeId: string, { cpus, intervalMs = REVIEW_MS, open = 0, requests = 0, taskUsage }: Second): void {
    const { advisor, nowMs, view } = this.cluster;
    const { serviceId } = this;
    const count = poisson(requests / NODE_IDS.length, this.#random);
    const traffic = [{ serviceId, taskId: "", requests: count, errors: 0, open, latencyCounts: [] }];
    advisor.takeReport(view, { nodeId, report: { ...EMPTY_REPORT, intervalMs, traffic } }, nowMs);
    if (cpus === undefined && taskUsage === undefined) return;
    const running = this.cluster.running(serviceId);
    const tasks = running
      .filter((task) => task.nodeId === nodeId)
      .map((task) => ({
        name: taskName(task),
        cpus: (cpus ?? 0) / running.length,
        memoryBytes: 0,
        ...taskUsage?.(task),
      }));
    advisor.usage.add(nodeId, tasks, nowMs);
  }
}

const EMPTY_REPORT = RouterReport.create();

function poisson(mean: number, random: Random): number {
  if (mean > 30) {
    const normal = Math.sqrt(-2 * Math.log(1 - random.float())) * Math.cos(2 * Math.PI * random.float());
    return Math.max(0, Math.round(mean + normal * Math.sqrt(mean)));
  }
  let count = 0;
  for (let product = random.float(); product > Math.exp(-mean); product *= random.float()) count += 1;
  return count;
}

/** Returns the seconds from a fivefold rise of the load until enough replicas for it are requested. */
export function simulateStep(metric: "requests" | "cpu", seed: number): number {
  const target = metric === "requests" ? 100 : 0.1;
  const simulation = AutoscaleSimulation.start(`min=2,max=40,${metric}=${target}`, { seed });
  const load = (tasks: number): Second => ({ [metric === "requests" ? "requests" : "cpus"]: tasks * target });
  simulation.run(60, load(1.7));
  // The rise falls somewhere within the first second.
  simulation.run(1, load(1.7 + 6.8 * seededRandom(seed).float()));
  let seconds = 1;
  for (; simulation.replicas < 8.5 && seconds < 600; seconds += 1) simulation.run(1, load(8.5));
  return seconds;
}

export interface DayStats {
  readonly decisions: number;
  /** Steps up within ten minutes of a step down, other than for a burst. */
  readonly oscillations: number;
  /** Seconds in which the mean load per task was more than 20% above the target. */
  readonly overloadedSeconds: number;
  /** Replica time used, as a multiple of the least that would have met the target. */
  readonly costRatio: number;
}

/**
 * The load follows a daily curve from 1.5 to 15 tasks' worth, drifts at random by a few percent, and triples for two
 * minutes at 03:00 and doubles for ten at 15:00.
 */
export function simulateDay(seed: number, requestsPerTask = 100): DayStats {
  const simulation = AutoscaleSimulation.start(`min=2,max=40,requests=${requestsPerTask}`, { seed });
  const random = seededRandom(seed + 1);
  const bursts: number[] = [];
  let [drift, overloadedSeconds, used, needed] = [0, 0, 0, 0];
  for (let second = 0; second < DAY_S; second += 1) {
    drift += -drift / 60 + (random.float() - 0.5) * 0.012;
    const burst = second >= 10_800 && second < 10_920 ? 3 : second >= 54_000 && second < 54_600 ? 2 : 1;
    const tasks = (8.25 - 6.75 * Math.cos((2 * Math.PI * second) / DAY_S)) * (1 + drift) * burst;
    simulation.run(1, { requests: tasks * requestsPerTask });
    if (burst > 1) bursts.push(simulation.cluster.nowMs);
    const { replicas } = simulation;
    if (tasks > replicas * 1.2) overloadedSeconds += 1;
    used += replicas;
    needed += Math.max(2, Math.ceil(tasks));
  }
  const { decisions } = simulation;
  const oscillations = decisions.filter(({ atMs, from, to }, index) => {
    const before = decisions[index - 1];
    if (before === undefined || to < from || before.to > before.from) return false;
    return atMs - before.atMs < OSCILLATION_MS && !bursts.includes(atMs);
  });
  return {
    decisions: decisions.length,
    oscillations: oscillations.length,
    overloadedSeconds,
    costRatio: used / needed,
  };
}
