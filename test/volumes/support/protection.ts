// Observes a volume with automatic failover in a lab: its stored status, its guard, and the kernel's freezer.

import { globSync, lstatSync, readlinkSync } from "node:fs";
import { basename } from "node:path";
import { fileBoard } from "../../../agent/volume/lease/keeper/files.ts";
import type { Term } from "../../../agent/volume/lease/keeper/types.ts";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { detectCgroups } from "../../../native/cgroup/cgroup.ts";
import { childCgroups, readControl } from "../../../native/cgroup/files.ts";
import { supervisorPid } from "../../../native/supervisor.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";

export const FAILOVER_OPTIONS = "volume-opt=replicas=2,volume-opt=replica-interval=10s,volume-opt=failover-max-loss=1m";
const { v2: CGROUP_ROOT } = detectCgroups();

export interface Pair {
  readonly home: string;
  readonly standby: string;
}

export function untilProtected(lab: TestLab, volume: string): Promise<Pair> {
  let seen: unknown;
  const found = lab.until((view) => {
    const { hostname = "", protection } = view.volumes(volume).find((copy) => copy.protection) ?? {};
    const isReady = view.node(hostname)?.status.state === NodeStatus_State.READY;
    seen = protection;
    return isReady && protection?.problem === "" ? { home: hostname, standby: protection.standbyHostname } : undefined;
  });
  return found.catch((cause: unknown) =>
    Promise.reject(new Error(`not protected: ${JSON.stringify(seen)}`, { cause })),
  );
}

/** Whether the kernel has frozen any process in a fence of the node. */
export function isFrozen({ lab }: TestLab, node: string): boolean {
  const parent = `${CGROUP_ROOT}${labNodePaths(lab.name, node).cgroupParent}`;
  return childCgroups(parent).some(
    (name) => readControl(`${parent}/${name}`, "cgroup.events") === "populated 1\nfrozen 1",
  );
}

/** The PID of the node's lease keeper, if it runs. */
export function keeperOf({ lab }: TestLab, node: string): number | undefined {
  const supervisor = supervisorPid(`${labNodePaths(lab.name, node).runDir}/keeper`) ?? 0;
  return Number(readControl(`/proc/${supervisor}/task/${supervisor}`, "children") ?? 0) || undefined;
}

/** The ID of the lease that the node's guard enforces, if it is a short one. */
export function shortLeaseOf({ lab }: TestLab, node: string): string | undefined {
  const [link] = globSync(`${labNodePaths(lab.name, node).runDir}/guards/*/deadline`);
  return link !== undefined && lstatSync(link).isSymbolicLink() ? basename(readlinkSync(link), ".term") : undefined;
}

export function termOf(test: TestLab, node: string): Term | undefined {
  const board = fileBoard(`${labNodePaths(test.lab.name, node).runDir}/keeper`);
  return board.term(shortLeaseOf(test, node) ?? "").read();
}

/** The PIDs of the node's guard and of its supervisor, if they run. */
export function guardOf(
  { lab }: TestLab,
  node: string,
): { readonly guard: number; readonly supervisor: number } | undefined {
  const [dir] = globSync(`${labNodePaths(lab.name, node).runDir}/guards/*`);
  const supervisor = (dir === undefined ? 0 : supervisorPid(dir)) ?? 0;
  const guard = Number(readControl(`/proc/${supervisor}/task/${supervisor}`, "children"));
  return guard > 0 ? { guard, supervisor } : undefined;
}
