// Names the failover groups of a service's mounts. The same name means another group in each stack, so a deployer cannot
// join the volumes of another owner.

import type { Mount } from "../../gen/specs.ts";
import type { NormalizedServiceSpec } from "../objects.ts";
import { STACK_LABEL } from "../service/stack.ts";
import { failoverGroupOf } from "./sized.ts";

/** The most volumes that fail over together, because one transaction promotes them all. */
export const GROUP_VOLUMES_MAX = 32;

/** Identifies the mount's group in the whole cluster. */
export function failoverGroupKey({ labels }: NormalizedServiceSpec, mount: Mount): string | undefined {
  const name = failoverGroupOf(mount);
  return name === undefined ? undefined : `${labels[STACK_LABEL] ?? ""}/${name}`;
}

export function failoverGroupsOf(spec: NormalizedServiceSpec): readonly string[] {
  return [...new Set(spec.task.container.mounts.flatMap((mount) => failoverGroupKey(spec, mount) ?? []))];
}
