// A fake cluster with one routed service, whose router divides requests as the network table would tell it to.

import { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { TrafficSample } from "../../../proto/gen/routes.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { canaryShare, isCanaryTask } from "../../../proto/model/routes/canary.ts";
import { LATENCY_BOUNDS_MS } from "../../../proto/model/routes/latency.ts";
import { type Change, UpdateCluster, image, withTask } from "./update-cluster.ts";

export const routed: Change = (spec) => ({
  ...spec,
  routes: { routes: [{ ...RouteConfig.create({ port: 8080 }), hosts: ["web.example.com"] }] },
});

export function mounting(fields: Partial<Pick<Mount, "source" | "type" | "readOnly" | "volumeShared">>): Change {
  const mounts = [Mount.create({ type: Mount_Type.VOLUME, target: "/data", ...fields })];
  return (spec) => withTask({ container: { ...spec.task.container, mounts } })(spec);
}

/**
 * How a task responds. By default, "bad" images fail a fifth of their requests, and "slow" ones take 400 ms.
 * A latency of Infinity means no response. Without `rejectionRate`, the router does not count 4xx.
 */
export type Behaviour = (task: NormalizedTask) => {
  readonly errorRate?: number;
  readonly rejectionRate?: number;
  readonly latencyMs?: number;
};

export class CanaryCluster extends UpdateCluster {
  requestsPerSecond = 200;
  behaviour: Behaviour = ({ spec: { container } }) => ({
    errorRate: container.image.startsWith("bad") ? 0.2 : 0,
    latencyMs: container.image.startsWith("slow") ? 400 : 8,
  });

  /** By default, 10% for one minute. */
  canary(
    name: string,
    { share = 0.1, tasks }: { readonly share?: number; readonly tasks?: number } = {},
  ): Promise<void> {
    return this.update([image(name)], { canary: tasks, trafficCanary: { share, durationMs: 60_000 } });
  }

  /** Serves requests for some seconds. */
  serve(seconds: number): void {
    for (let second = 0; second < seconds; second += 1) {
      this.#rest();
      this.fake.canaries.record(this.#samples());
      this.fake.nowMs += 1_000;
    }
    this.#rest();
  }

  /** The running tasks, such as "1=good:1 2=good:2". */
  slots(): string {
    return this.fake
      .running(this.web.id)
      .map(({ slot, spec }) => `${slot}=${spec.container.image}`)
      .join(" ");
  }

  /** The fraction of requests that each running task gets. */
  shares(): ReadonlyMap<NormalizedTask, number> {
    const { web } = this;
    const tasks = this.fake.running(web.id);
    const canaries = tasks.filter((task) => isCanaryTask(web, task));
    const share = canaryShare(web);
    const shareOf = (task: NormalizedTask): number => {
      if (share === 0 || canaries.length === 0 || canaries.length === tasks.length) return 1 / tasks.length;
      return canaries.includes(task) ? share / canaries.length : (1 - share) / (tasks.length - canaries.length);
    };
    return new Map(tasks.map((task) => [task, shareOf(task)]));
  }

  #rest(): void {
    let rounds = 0;
    while (this.fake.run() || this.fake.step()) if ((rounds += 1) > 1_000) throw new Error("the passes do not rest");
  }

  #samples(): readonly TrafficSample[] {
    return [...this.shares()].map(([task, share]) => {
      const { errorRate = 0, latencyMs = 8, rejectionRate } = this.behaviour(task);
      const requests = Math.round(this.requestsPerSecond * share);
      const bucket = LATENCY_BOUNDS_MS.findIndex((boundMs) => latencyMs <= boundMs);
      const latencyCounts = LATENCY_BOUNDS_MS.map((_, index) => (index === bucket ? requests : 0));
      const errors = Math.round(requests * errorRate);
      return {
        ...TrafficSample.create({ serviceId: task.serviceId, taskId: task.id, requests, errors }),
        latencyCounts,
        clientErrors: rejectionRate && Math.round(requests * rejectionRate),
      };
    });
  }
}
