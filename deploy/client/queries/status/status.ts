// Answers "is everything all right?" for the cluster, or for one stack and what all stacks depend on.

import { errorText, hasReason, notFound } from "../../../../proto/base/errors.ts";
import type { Operation } from "../../../../proto/gen/operations.ts";
import type { OperationClient } from "../../operation.ts";
import { type Problem, problem } from "./problem.ts";
import { problemsOf } from "./problems.ts";
import { type Unknown, readReports, readSnapshot } from "./reads.ts";
import {
  type NodeRoom,
  type ServiceStatus,
  type StackStatus,
  type VolumeStatus,
  nodeRows,
  serviceRows,
  stackRows,
  volumeRows,
} from "./rows.ts";
import type { Evidence } from "./service-problems.ts";

export interface ClusterStatus {
  /** "unknown" if no problem was found, but something could not be checked. */
  readonly health: "ok" | "attention" | "unknown";
  /** Worst first. */
  readonly problems: readonly Problem[];
  readonly unknown: readonly Unknown[];
  readonly stacks: readonly StackStatus[];
  readonly services: readonly ServiceStatus[];
  readonly operations: readonly Operation[];
  readonly volumes: readonly VolumeStatus[];
  readonly nodes: readonly NodeRoom[];
}

const NOTHING = { unknown: [], stacks: [], services: [], operations: [], volumes: [], nodes: [] };

/** `name` selects a stack. Throws NotFound for an unknown one, and Unavailable if no manager answers. */
export async function clusterStatus(
  client: OperationClient,
  { name }: { readonly name?: string | undefined } = {},
): Promise<ClusterStatus> {
  try {
    const state = readSnapshot(client);
    const { unknown, ...reports } = await readReports(client, state);
    return statusOf({ ...reports, snapshot: await state, nowMs: client.now() }, unknown, name);
  } catch (error) {
    if (!hasReason(error, "no-leader")) throw error;
    const fields = {
      subject: "",
      reason: errorText(error),
      command: "tsswarm doctor",
      object: { type: "node", ref: "" },
    };
    return { health: "attention", problems: [problem("No quorum", fields)], ...NOTHING };
  }
}

function statusOf(evidence: Evidence, unknown: readonly Unknown[], name: string | undefined): ClusterStatus {
  const isShown = (stacks: readonly string[] | undefined): boolean =>
    name === undefined || stacks?.includes(name) !== false;
  const services = serviceRows(evidence).filter(({ stack }) => isShown([stack]));
  const stacks = stackRows(evidence, services).filter((stack) => isShown([stack.name]));
  if (name !== undefined && stacks.length === 0)
    throw notFound(`stack ${name} is not deployed: see "tsswarm status --all"`);
  const problems = problemsOf(evidence).filter((each) => isShown(each.stacks));
  const volumes = volumeRows(evidence).filter((volume) => isShown(volume.stacks));
  const own = { stack: stacks, service: services, volume: volumes } as Readonly<
    Record<string, readonly { name: string }[]>
  >;
  const operations = (evidence.operations ?? []).filter(({ subjects }) => {
    const owned = subjects.filter(({ kind }) => kind in own);
    return (
      name === undefined ||
      owned.length === 0 ||
      owned.some((each) => own[each.kind]?.some((row) => row.name === each.name))
    );
  });
  const needsAttention = problems.some(({ severity }) => severity !== "notice");
  const health = needsAttention ? "attention" : unknown.length > 0 ? "unknown" : "ok";
  return { health, problems, unknown, stacks, services, operations, volumes, nodes: nodeRows(evidence) };
}
