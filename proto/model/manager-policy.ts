// The defaults and texts of `swarm update --managers`, which alerts and clients share.

import {
  type ManagerPolicy,
  type ManagerReplacement,
  ManagerReplacement_State as State,
  type ManagerVacancy,
} from "../gen/managers.ts";

const REPLACE_AFTER_MS = 15 * 60_000;

export function replaceAfterMsOf(policy: ManagerPolicy): number {
  return policy.replaceAfterMs ?? REPLACE_AFTER_MS;
}

export function vacancyText({ nodeId, nodeName, problem }: ManagerVacancy): string {
  const cause = nodeId === "" ? "there are too few managers" : `manager ${nodeName} is down`;
  return problem === "" ? cause : `${cause}, but ${problem}`;
}

export function replacementText({ newNodeName, oldNodeId, oldNodeName, reason, state }: ManagerReplacement): string {
  const purpose = oldNodeId === "" ? "" : ` to replace ${oldNodeName}`;
  if (state === State.RUNNING) return `${newNodeName} is being promoted${purpose}`;
  if (state === State.COMPLETED) return `${newNodeName} was promoted${purpose}`;
  return `promoting ${newNodeName}${purpose} ${state === State.FAILED ? "failed" : "was cancelled"}: ${reason}`;
}
