// The risks that the nodes measure: each host's `doctor`, and `network doctor`. A node that is down has an alert
// instead.

import { DoctorFinding_Severity, type NetworkDoctorResponse } from "../../../proto/gen/control.ts";
import type { Risk } from "../../../proto/gen/readiness.ts";
import type { HostChecks, StreamFrame } from "../../../proto/gen/streams.ts";
import { isDown, nodeName, nodeNameOf } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { type NodeQueryDeps, queryEach, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import { compareText } from "../../../proto/base/text.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { broken, named, unknown, unprotected } from "./risk.ts";

const DOCTOR_MS = 60_000;
const FAILURES_MAX = 40;

export async function hostRisks(deps: NodeQueryDeps, view: ReadTx, signal: AbortSignal): Promise<readonly Risk[]> {
  const nodes = view.nodes.all().filter((node) => !isDown(node));
  const results = await Array.fromAsync(
    queryEach(nodes, async (node) => ({ host: nodeName(node), result: await checkHost(deps, node, signal) })),
  );
  results.sort((a, b) => compareText(a.host, b.host));
  const failures = results.flatMap(({ host, result }) =>
    "failed" in result ? result.failed.slice(0, FAILURES_MAX).map((check) => ({ ...check, host })) : [],
  );
  // Similar hosts lack the same features, so those are listed once.
  const groups = Map.groupBy(failures, ({ host, name, optional }) => `host/${name}${optional ? "" : `/${host}`}`);
  const risks = [...groups].map(([id, same]) => {
    const detail = [...Map.groupBy(same, (each) => each.detail)]
      .map(([text, hosts]) => `on ${named(hosts.map(({ host }) => host))}: ${text}`)
      .join("; ");
    return same.every(({ optional }) => optional)
      ? unprotected(id, { detail, remedy: "correct that, or accept this risk if you do not need the feature" })
      : broken(id, { detail, remedy: 'correct that, and confirm it with "tsswarm doctor" on the node' });
  });
  return [...risks, ...results.flatMap(({ result }) => ("failed" in result ? [] : result))];
}

export function networkRisks(view: ReadTx, { findings, nodes }: NetworkDoctorResponse): readonly Risk[] {
  const problems = findings
    .filter(({ kind, severity }) => severity === DoctorFinding_Severity.PROBLEM && kind !== "unreachable")
    .map(({ kind, nodeIds, text }) => {
      const names = nodeIds.map((id) => nodeNameOf(view.nodes, id)).sort();
      const remedy = 'correct that, and confirm it with "tsswarm network doctor"';
      return broken(`network/${kind}/${names.join("+")}`, { detail: text.replace(/\.$/, ""), remedy });
    });
  const silent = nodes.filter(({ id, silence }) => silence !== "" && !isDown(view.nodes.get(id)));
  return [...problems, ...silent.map(({ name, silence }) => unchecked({ name, why: silence }))];
}

async function checkHost(deps: NodeQueryDeps, node: NormalizedNode, signal: AbortSignal): Promise<HostChecks | Risk> {
  const name = nodeName(node);
  const received: HostChecks[] = [];
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "hostChecks") received.push(frame.value);
    return received.length === 0;
  };
  const failure = await queryNode(deps, { node, kind: { $case: "doctor", value: {} }, ms: DOCTOR_MS, take }, signal);
  return received[0] ?? unchecked({ name, why: failure ?? "it sent no result" });
}

function unchecked({ name, why }: Readonly<Record<"name" | "why", string>>): Risk {
  return unknown(`unchecked/node/${name}`, {
    detail: `node ${name} could not be checked: ${why}`,
    remedy: 'check that its daemon runs and reaches the managers, and run "tsswarm doctor" there',
  });
}
