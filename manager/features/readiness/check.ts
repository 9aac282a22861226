// Collects the risks of `doctor --cluster` from all sources into one list.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { NetworkDoctorResponse } from "../../../proto/gen/control.ts";
import { type Risk, Risk_Severity } from "../../../proto/gen/readiness.ts";
import type { Scenario } from "../../../proto/gen/whatif.ts";
import type { ListAlertsDeps } from "../alerts/list.ts";
import type { MemberInfo } from "../../lifecycle/nodes/members.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import { compareText } from "../../../proto/base/text.ts";
import { alertRisks } from "./alerts.ts";
import { failoverRisks, failureRisks } from "./failures.ts";
import { hostRisks, networkRisks } from "./hosts.ts";
import { accessRisks, backupRisks, monitoringRisks } from "./protection.ts";
import { unknown } from "./risk.ts";
import { isAccepted } from "./stored.ts";
import { expiryRisks, nodeRisks, oldBehaviorRisks } from "./upkeep.ts";

export interface CheckDeps extends ListAlertsDeps, NodeQueryDeps {
  readonly members: () => readonly MemberInfo[];
  readonly examineNetwork: (signal: AbortSignal) => Promise<NetworkDoctorResponse>;
  readonly predictEach: (signal: AbortSignal) => Promise<readonly Scenario[]>;
}

/** The sources that need the nodes, by the first part of their IDs, and the command that runs each on its own. */
const SOURCES = { network: "network doctor", host: "doctor", whatif: "whatif --each" } as const;
/**
 * The timeout of one source. The network check runs before the others, and both rounds must fit in
 * CHECK_CLUSTER_TIMEOUT_MS.
 */
const SOURCE_MS = 80_000;
const ORDER = [Risk_Severity.ERROR, Risk_Severity.UNKNOWN, Risk_Severity.WARNING];
/** The least urgent are left out. */
const RISKS_MAX = 500;

export async function findRisks(deps: CheckDeps, signal: AbortSignal): Promise<readonly Risk[]> {
  const { clock, store } = deps;
  const from = async (
    source: keyof typeof SOURCES,
    find: (stop: AbortSignal) => Promise<readonly Risk[]>,
  ): Promise<readonly Risk[]> => {
    try {
      const deadline = { clock, ms: SOURCE_MS, what: "the check", parent: signal };
      return await withDeadline(deadline, (stop) => abortable(find(stop), stop));
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      const detail = `the ${source} check did not finish: ${error.message}`;
      return [unknown(`unchecked/${source}`, { detail, remedy: `try again, or run "tsswarm ${SOURCES[source]}"` })];
    }
  };
  // It runs alone, because the load of the others would delay its probes.
  const network = await from("network", async (stop) => networkRisks(store.view(), await deps.examineNetwork(stop)));
  const measured = await Promise.all([
    from("host", (stop) => hostRisks(deps, store.view(), stop)),
    from("whatif", async (stop) => failureRisks(store.view(), await deps.predictEach(stop))),
  ]);
  const [view, now] = [store.view(), clock.now()];
  const all = [
    ...network,
    ...measured.flat(),
    ...alertRisks(deps),
    ...nodeRisks(view, deps.members()),
    ...expiryRisks(view, now),
    ...backupRisks(view, now),
    ...failoverRisks(view),
    ...monitoringRisks(view),
    ...accessRisks(view),
    ...oldBehaviorRisks(view),
  ];
  const rank = ({ accepted, severity }: Risk): number => (accepted ? ORDER.length : ORDER.indexOf(severity));
  const byId = new Map(all.map((risk) => [risk.id, risk]));
  // A node that went down during the check is reported both as down and as unchecked. Only the first is kept.
  for (const { id } of all) if (id.startsWith("node-down/")) byId.delete(id.replace("node-down/", "unchecked/node/"));
  return [...byId.values()]
    .map((risk) => ({ ...risk, accepted: isAccepted(view, risk.id) }))
    .sort((a, b) => rank(a) - rank(b) || compareText(a.id, b.id))
    .slice(0, RISKS_MAX);
}

/** Whether a run shows that an earlier risk is gone. One that missed a node says nothing about what nodes measure. */
export function isGone({ id }: Risk, found: readonly Risk[]): boolean {
  const isMeasured = Object.keys(SOURCES).some((source) => id.startsWith(`${source}/`));
  const isGap = (risk: Risk): boolean =>
    !risk.accepted && (risk.severity === Risk_Severity.UNKNOWN || risk.id.startsWith("node-down/"));
  return !found.some((risk) => risk.id === id || (isMeasured && isGap(risk)));
}
