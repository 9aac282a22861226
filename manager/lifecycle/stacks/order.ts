// Sorts a stack's services so that each follows its dependencies and the pre-deploy jobs. Does not use the store.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { ImageVolumes } from "../../../proto/gen/specs.ts";
import { StackDependency_Condition, type StackService } from "../../../proto/gen/stacks.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { isJob, scheduleOf } from "../../../proto/model/service/mode.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

export interface OrderedService {
  readonly spec: NormalizedServiceSpec;
  readonly preDeploy: boolean;
  readonly renewsVolumes: boolean;
  readonly imageVolumes: ImageVolumes | undefined;
  /** Names of the services that it waits for. */
  readonly after: readonly string[];
  /** Those of them that need only have started, and those whose replacement restarts it. */
  readonly afterStart: readonly string[];
  readonly restartsWith: readonly string[];
}

export function runsOnce(spec: NormalizedServiceSpec): boolean {
  return isJob(spec) && scheduleOf(spec) === undefined;
}

/** Throws InvalidArgument for a cycle or a condition that can never be met. */
export function sortByDependencies(
  services: readonly StackService[],
  warn: (warning: WarningText) => void,
): readonly OrderedService[] {
  const specs = new Map(services.map(({ spec }) => [spec?.name ?? "", normalizeServiceSpec(spec)]));
  const all = new Map(services.map((service) => [service.spec?.name ?? "", checked(service, { specs, warn })]));
  const placed = new Map<string, OrderedService>();
  const path = new Set<string>();
  const place = (name: string, jobs: readonly string[]): void => {
    const service = all.get(name);
    if (service === undefined || placed.has(name)) return;
    if (path.has(name)) {
      const cycle = [...path, name].slice([...path].indexOf(name));
      throw fieldError(
        "depends_on",
        `dependency cycle between services: ${cycle.join(" -> ")}; remove one of these from depends_on`,
      );
    }
    path.add(name);
    for (const other of service.after) place(other, jobs);
    path.delete(name);
    placed.set(name, { ...service, after: [...new Set([...service.after, ...jobs])] });
  };
  const jobs = [...all].filter(([, { preDeploy }]) => preDeploy).map(([name]) => name);
  for (const name of jobs) place(name, []);
  for (const name of all.keys()) place(name, jobs);
  return [...placed.values()];
}

function checked(
  { dependsOn, imageVolumes, preDeploy, renewsVolumes = false, ...requested }: StackService,
  {
    specs,
    warn,
  }: { readonly specs: ReadonlyMap<string, NormalizedServiceSpec>; readonly warn: (warning: WarningText) => void },
): OrderedService {
  const spec = normalizeServiceSpec(requested.spec);
  const noJob = "which is not a one-off job: use mode replicated-job without a schedule";
  if (preDeploy && !runsOnce(spec))
    throw fieldError("pre_deploy", `x-pre-deploy is set on service ${spec.name}, ${noJob}`);
  const after = dependsOn.flatMap(({ service, condition }) => {
    const other = specs.get(service);
    if (other === undefined) {
      // Docker accepts this, because a stack is often deployed from several files in turn.
      const message = `service ${spec.name} depends on ${service}, which is not part of this deploy`;
      if (condition !== StackDependency_Condition.STARTED) throw fieldError("depends_on", message);
      warn(asWarning("dependency-ignored", `${message}: the dependency is ignored`));
      return [];
    }
    if (condition === StackDependency_Condition.COMPLETED && !runsOnce(other))
      throw fieldError("depends_on", `service ${spec.name} waits for the completion of ${service}, ${noJob}`);
    return [service];
  });
  const afterStart = dependsOn.flatMap(({ service, condition }) => {
    const other = spec.task.composeLifecycle === true ? specs.get(service) : undefined;
    return other !== undefined && !isJob(other) && condition === StackDependency_Condition.STARTED ? [service] : [];
  });
  const restartsWith = dependsOn.filter(({ restart }) => restart === true).map(({ service }) => service);
  return { spec, preDeploy, renewsVolumes, imageVolumes, after, afterStart, restartsWith };
}
