// Waits until a new node is ready, and checks its network paths.

import { SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { NetworkDoctorResponse } from "../../../../proto/gen/control.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { voterFault, voterOf } from "../../../../proto/model/node-health.ts";
import { type NormalizedNode, normalizeNode } from "../../../../proto/model/objects.ts";
import { NETWORK_DOCTOR_MS, problemsOf } from "../../describe/network-doctor.ts";
import { poll } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";

export interface Wait {
  readonly nodeId: string;
  readonly timeoutMs: number;
}

const POLL_MS = 500;
const CALL_MS = 60_000;
/** A node that just became ready may not have its networks yet, so the check is repeated. */
const NETWORK_ATTEMPTS = 4;
const NETWORK_RETRY_MS = 3_000;

/** The timeout is the user's, so it includes outages. */
export async function waitUntilReady(client: OperationClient, { nodeId, timeoutMs }: Wait): Promise<NormalizedNode> {
  const { clock, signal } = client;
  const control = await client.control();
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  const checkDeadline = (problem: string): undefined => {
    if (clock.monotonicMs() < deadlineMs) return;
    throw new SwarmError(
      "DeadlineExceeded",
      `node ${nodeId} is not ready after ${printDuration(timeoutMs)}: ${problem}; see "journalctl -u tsswarmd" on the host`,
    );
  };
  const options = {
    read: async () => normalizeNode(await control.getNode({ ref: nodeId }, { signal, timeoutMs: CALL_MS })),
    everyMs: Math.min(POLL_MS, timeoutMs),
    outageMs: Infinity,
    onOutage: ({ message }: Error) => checkDeadline(message),
  };
  return poll(client, options, (node) => (whyNotReady(node) === "" ? node : checkDeadline(whyNotReady(node))));
}

function whyNotReady(node: NormalizedNode): string {
  const { spec, status } = node;
  if (status.state !== NodeStatus_State.READY) return status.message === "" ? "it is not connected" : status.message;
  const fault = spec.role === NodeRole.MANAGER ? voterFault(voterOf(node)) : undefined;
  if (fault === undefined) return "";
  return fault === "disk-full" ? "its disk is full" : "the other managers cannot reach it";
}

/** Returns notes about the node. Throws if a problem involves it. Problems among other nodes are only warnings. */
export async function checkNetwork(
  client: OperationClient,
  { nodeId, timeoutMs }: Wait,
  onProgress: OnProgress,
): Promise<readonly string[]> {
  const { clock, signal } = client;
  const control = await client.control();
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  const read = (): Promise<NetworkDoctorResponse> =>
    control.networkDoctor({}, { signal, timeoutMs: NETWORK_DOCTOR_MS });
  let attempts = 0;
  const report = await poll(client, { read, everyMs: NETWORK_RETRY_MS, outageMs: timeoutMs }, (found) => {
    const problems = nodeProblems(found, nodeId);
    if (problems.length === 0) return found;
    attempts += 1;
    if (attempts < NETWORK_ATTEMPTS && clock.monotonicMs() + NETWORK_RETRY_MS <= deadlineMs) return undefined;
    throw preconditionError(
      `the node is in the cluster, but "tsswarm network doctor" found problems:\n${problems.join("\n")}`,
    );
  });
  for (const { text } of problemsOf(report)) reportLabeled(onProgress, [asWarning("network-trouble", text)]);
  return report.findings.flatMap(({ nodeIds, text }) => (nodeIds.includes(nodeId) ? text : []));
}

function nodeProblems(found: NetworkDoctorResponse, nodeId: string): readonly string[] {
  const problems = problemsOf(found).filter(({ nodeIds }) => nodeIds.includes(nodeId));
  if (problems.length > 0) return problems.map(({ text }) => text);
  const node = found.nodes.find(({ id }) => id === nodeId);
  const isTested = node !== undefined && (found.nodes.length === 1 || (node.from > 0 && node.to > 0));
  if (isTested && node.fromOpen === node.from && node.toOpen === node.to) return [];
  return [...problemsOf(found).map(({ text }) => text), "the node's paths to the other nodes could not be confirmed"];
}
