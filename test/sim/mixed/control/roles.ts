// Promotes and demotes managers, in runs that have several. A node must leave the Raft group before it becomes a worker.

import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { pick } from "../../updates/specs.ts";
import type { Command, Feature, World } from "../feature.ts";
import type { Identity } from "./identity.ts";

const { MANAGER, WORKER } = NodeRole;
const DEMOTION_RATE = 0.3;

export function roles({ admin, fail, fork, machines }: World, identities: ReadonlyMap<string, Identity>): Feature {
  const random = fork();
  const change: Command = () => {
    const machine = pick(random, machines);
    if (!admin().wanted.has(machine)) admin().want(machine);
    else if (random.float() < DEMOTION_RATE) admin().unwant(machine);
    return Promise.resolve();
  };
  const isIn = (step: string) => (view: ReadTx) =>
    machines.length > 1 && view.nodes.all().some((node) => stepOf(node) === step);
  return {
    commands: [change],
    look: (view) => {
      const leader = admin().leader();
      if (leader?.store.version !== view.version) return;
      for (const { nodeId } of leader.log.members())
        if (view.nodes.get(nodeId)?.role !== MANAGER) fail(`${nodeId} is a worker and a member of the Raft group`);
    },
    isRare: true,
    phases: Object.fromEntries(
      ["promoting", "joining", "demoting", "leaving"].map((step) => [`role change: ${step}`, isIn(step)]),
    ),
    restProblem: (view) => {
      const node = view.nodes.all().find((each) => stepOf(each) ?? identities.get(each.id)?.role !== each.role);
      return node && `${node.id} is still ${stepOf(node) ?? "without a certificate for its role"}`;
    },
  };
}

function stepOf({ managerStatus, role, spec }: NormalizedNode): string | undefined {
  if (spec.role === WORKER) return managerStatus ? "demoting" : role === MANAGER ? "leaving" : undefined;
  return role === WORKER ? "promoting" : managerStatus ? undefined : "joining";
}
