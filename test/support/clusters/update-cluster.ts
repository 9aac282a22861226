// A fake cluster behind the real control API, for tests of one service's updates. Images behave as in stack-cluster.ts,
// and those in `missing` are rejected during preparation.

import type { UpdateServiceRequest } from "../../../proto/gen/control.ts";
import { ServiceSpec, UpdateConfig } from "../../../proto/gen/specs.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { LOCAL } from "./network-control.ts";
import { StackCluster } from "./stack-cluster.ts";

export type Change = (spec: NormalizedServiceSpec) => NormalizedServiceSpec;

export function withTask(fields: Partial<NormalizedServiceSpec["task"]>): Change {
  return (spec) => ({ ...spec, task: { ...spec.task, ...fields } });
}

export function image(name: string): Change {
  return (spec) => withTask({ container: { ...spec.task.container, image: name } })(spec);
}

export function placed(fields: Partial<NormalizedServiceSpec["task"]["placement"]>): Change {
  return (spec) => withTask({ placement: { ...spec.task.placement, ...fields } })(spec);
}

export function reserving(nanoCpus: number): Change {
  return (spec) => withTask({ reservations: { ...spec.task.reservations, nanoCpus } })(spec);
}

export function replicas(count: number): Change {
  return (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas: count } } });
}

export function updating(fields: Partial<UpdateConfig>): Change {
  return (spec) => ({ ...spec, update: { ...spec.update, ...fields } });
}

export const globally: Change = (spec) => ({ ...spec, mode: { $case: "global", value: {} } });

export class UpdateCluster extends StackCluster {
  readonly missing: Set<string> = new Set(["missing:1"]);

  constructor() {
    super();
    const { fate } = this.fake;
    this.fake.fate = (task) => {
      const isPreparing = task.status.state === TaskState.PREPARING && wantsToRun(task.desiredState);
      return isPreparing && this.missing.has(task.spec.container.image) ? TaskState.REJECTED : fate(task);
    };
  }

  get web(): NormalizedService {
    return this.service("web");
  }

  /** By default, creates three replicas of good:1 that have been running for a minute. */
  async create(...changes: readonly Change[]): Promise<void> {
    const base = normalizeServiceSpec(ServiceSpec.create({ name: "web", update: UpdateConfig.create() }));
    const spec = [replicas(3), image("good:1"), ...changes].reduce((before, change) => change(before), base);
    await this.client.createService({ spec }, LOCAL);
    this.pass(60);
  }

  async update(
    changes: readonly Change[],
    request: Pick<UpdateServiceRequest, "canary" | "trafficCanary"> = {},
  ): Promise<void> {
    const { id, meta, spec: before } = this.web;
    const spec = changes.reduce((each, change) => change(each), before);
    await this.client.updateService({ id, version: meta.version, spec, knowsFiles: true, ...request }, LOCAL);
  }

  pass(seconds: number): void {
    const endMs = this.fake.nowMs + seconds * 1_000;
    this.until(() => this.fake.nowMs > endMs);
  }

  ids(): readonly string[] {
    return this.fake.running(this.web.id).map(({ id }) => id);
  }

  /** Returns the sorted images of the running tasks. */
  images(): string {
    const tasks = this.fake.running(this.web.id);
    return tasks
      .map(({ spec }) => spec.container.image)
      .sort()
      .join(" ");
  }
}
