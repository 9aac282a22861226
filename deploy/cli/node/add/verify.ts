// The last steps of `node add`: waits until the node is ready, and checks its network paths.

import { systemClock as clock } from "../../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import type { NetworkDoctorResponse } from "../../../../proto/gen/control.ts";
import { ManagerStatus_Reachability, NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { type NormalizedNode, normalizeNode } from "../../../../proto/model/objects.ts";
import { type Context, warn } from "../../context.ts";
import { NETWORK_DOCTOR_MS, problemsOf } from "../../../client/describe/network-doctor.ts";
import { CALL_MS, detail } from "./steps.ts";

export interface Wait {
  readonly nodeId: string;
  readonly timeoutMs: number;
}

const POLL_MS = 500;
/** A node that just became ready may not have its networks yet, so the check is repeated. */
const NETWORK_ATTEMPTS = 4;
const NETWORK_RETRY_MS = 3_000;

export async function waitUntilReady(context: Context, { nodeId, timeoutMs }: Wait): Promise<NormalizedNode> {
  const { signal } = context;
  const control = await context.control();
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (;;) {
    let problem: string;
    try {
      const node = normalizeNode(await control.getNode({ ref: nodeId }, { signal, timeoutMs: CALL_MS }));
      problem = whyNotReady(node);
      if (problem === "") return node;
    } catch (error) {
      if (!isSwarmError(error, "Unavailable", "DeadlineExceeded")) throw error;
      problem = errorText(error);
    }
    const leftMs = deadlineMs - clock.monotonicMs();
    if (leftMs <= 0)
      throw new SwarmError(
        "DeadlineExceeded",
        `node ${nodeId} is not ready after ${printDuration(timeoutMs)}: ${problem}; see "journalctl -u tsswarmd" on the host`,
      );
    await clock.sleep(Math.min(POLL_MS, leftMs), signal);
  }
}

function whyNotReady({ managerStatus, spec, status }: NormalizedNode): string {
  if (status.state !== NodeStatus_State.READY) return status.message === "" ? "it is not connected" : status.message;
  const isReachable = managerStatus?.reachability === ManagerStatus_Reachability.REACHABLE;
  return spec.role !== NodeRole.MANAGER || isReachable ? "" : "the other managers cannot reach it";
}

/** Throws if a problem involves this node. Problems among other nodes are only warnings. */
export async function checkNetwork(context: Context, { nodeId, timeoutMs }: Wait): Promise<void> {
  const { signal } = context;
  const control = await context.control();
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (let attempt = 1; ; attempt += 1) {
    const found = await control.networkDoctor({}, { signal, timeoutMs: NETWORK_DOCTOR_MS });
    const problems = nodeProblems(found, nodeId);
    if (problems.length === 0) {
      for (const { text } of problemsOf(found)) warn(context, `WARNING: ${text}`);
      for (const { nodeIds, text } of found.findings) if (nodeIds.includes(nodeId)) detail(context, `Note: ${text}`);
      return;
    }
    if (attempt >= NETWORK_ATTEMPTS || clock.monotonicMs() + NETWORK_RETRY_MS > deadlineMs)
      throw new SwarmError(
        "FailedPrecondition",
        `the node is in the cluster, but "tsswarm network doctor" found problems:\n${problems.join("\n")}`,
      );
    await clock.sleep(NETWORK_RETRY_MS, signal);
  }
}

function nodeProblems(found: NetworkDoctorResponse, nodeId: string): readonly string[] {
  const problems = problemsOf(found).filter(({ nodeIds }) => nodeIds.includes(nodeId));
  if (problems.length > 0) return problems.map(({ text }) => text);
  const node = found.nodes.find(({ id }) => id === nodeId);
  const isTested = node !== undefined && (found.nodes.length === 1 || (node.from > 0 && node.to > 0));
  if (isTested && node.fromOpen === node.from && node.toOpen === node.to) return [];
  return [...problemsOf(found).map(({ text }) => text), "the node's paths to the other nodes could not be confirmed"];
}
