// Changes a node's labels.

import { asWarning } from "../../../../../proto/base/warning.ts";
import { type NormalizedNode, normalizeNode, normalizeTask } from "../../../../../proto/model/objects.ts";
import { meetsConstraints, parseConstraint } from "../../../../../proto/model/service/constraint.ts";
import { isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { changedLabels, updateNode } from "../../../../client/operations/node/update.ts";
import { clusterSettings } from "../../../../client/queries/cluster-settings.ts";
import type { LabelsAction } from "../../../api/actions.ts";
import { text } from "../fields.ts";
import type { ActionContext, ActionHandler, Draft } from "../handler.ts";
import { pairsOf } from "../service/parse.ts";
import { readNode } from "../target.ts";

export const LABELS: ActionHandler<LabelsAction> = {
  writes: ["updateNode"],
  parse: (fields) => ({ kind: "labels", node: text(fields["node"], "node"), ...pairsOf(fields, "label") }),
  read: readNode,
  command: ({ node, remove, set }) => ({
    words: [
      "node",
      "update",
      ...set.map(([key, value]) => `--label-add=${key}=${value}`),
      ...remove.map((key) => `--label-rm=${key}`),
    ],
    target: node,
  }),
  plan: planLabels,
  run: async ({ client, print }, { node: ref, remove, set }) => {
    await updateNode(client, { ref, labelAdd: Object.fromEntries(set), labelRm: remove }, ({ message }) =>
      print(message),
    );
    return { kind: "done" };
  },
};

async function planLabels({ client }: ActionContext, { node: ref, remove, set }: LabelsAction): Promise<Draft> {
  const [control, { signal }] = [await client.control(), client];
  const before = normalizeNode(await control.getNode({ ref }, { signal }));
  const { id, meta } = before;
  const spec = {
    ...before.spec,
    labels: changedLabels(before.spec.labels, { labelAdd: Object.fromEntries(set), labelRm: remove }),
  };
  const { warnings: stranded } = await control.planNodeUpdate({ id, version: meta.version, spec }, { signal });
  const stopsMeeting = (constraints: readonly string[] = []): boolean => {
    const meets = (node: NormalizedNode): boolean => meetsConstraints(node, constraints.map(parseConstraint));
    return meets(before) && !meets({ ...before, spec });
  };
  const { tasks } = await collectPages(control.listTasks({ filters: [{ key: "node", values: [id] }] }, { signal }));
  const evicted = tasks
    .map(normalizeTask)
    .filter(
      (task) =>
        wantsToRun(task.desiredState) &&
        !isTerminal(task.status.state) &&
        stopsMeeting(task.spec.placement.constraints),
    )
    .map(({ serviceName }) =>
      asWarning(
        "plan-effect",
        `The tasks of ${serviceName} must leave ${ref}, which no longer meets their constraints.`,
      ),
    );
  const effects = [...new Set(evicted)].sort();
  if (stopsMeeting((await clusterSettings(client))?.router?.constraints))
    effects.push(
      asWarning("plan-effect", `${ref} stops serving routes, because it no longer meets the router constraints.`),
    );
  const had = new Map(Object.entries(before.spec.labels));
  return {
    changes: [
      ...remove.map((key) => `- label ${key}: ${had.get(key) ?? ""}`),
      ...set.map(([key, value]) =>
        had.has(key) ? `~ label ${key}: ${had.get(key) ?? ""} -> ${value}` : `+ label ${key}: ${value}`,
      ),
    ],
    summary: evicted.length === 0 ? "No task has to leave the node." : "",
    warnings: [...effects, ...stranded],
    dependsOn: effects,
  };
}
