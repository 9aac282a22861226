// The alert conditions of manager replacement.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { ManagerReplacement_State as State } from "../../../../proto/gen/managers.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { HELD_KEY_ADVICE } from "../../../../proto/model/ca-rotation.ts";
import { replacementText, vacancyText } from "../../../../proto/model/manager-policy.ts";
import type { Finding } from "../../../../proto/model/monitoring/conditions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

const FIRING_MS = 86_400_000;

export function managerMissing(view: ReadTx, clusterId: string): Finding {
  const cluster = view.clusters.get(clusterId);
  const vacancy = cluster?.managers?.vacancy;
  if (cluster === undefined || vacancy === undefined || vacancy.problem === "") return "well";
  return { objectName: cluster.spec.name, reason: vacancyText(vacancy), occurrence: vacancy.nodeId };
}

export function managerReplaced(view: ReadTx, clusterId: string, now: UnixMs): Finding {
  const cluster = view.clusters.get(clusterId);
  const replacement = cluster?.managers?.replacement;
  if (cluster === undefined || replacement === undefined || now > replacement.startedAtMs + FIRING_MS) return "well";
  const { newNodeName, oldNodeId, oldNodeName, startedAtMs, state, warnings } = replacement;
  if (state === State.RUNNING) return "undecided";
  const parts = [`${replacementText(replacement)}.`];
  if (state === State.FAILED) parts.push(`${newNodeName} may have received the root CA's key.`);
  if (state === State.COMPLETED && cluster.spec.autolock === true)
    parts.push(`${newNodeName} now needs the unlock key after a restart.`);
  if (oldNodeId !== "" && view.nodes.get(oldNodeId)?.spec.role !== NodeRole.MANAGER)
    parts.push(`${oldNodeName} ${HELD_KEY_ADVICE}`, ...warnings.map((warning) => `Also, ${warning}.`));
  return { objectName: cluster.spec.name, reason: parts.join(" "), occurrence: String(startedAtMs) };
}
