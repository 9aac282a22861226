// Lets a service keep running on nodes that ignore its limits, if 0.4.0 placed it there or no other node suits it.

import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { enforcementAdvice, limitKindsIn, limitValuesOf, whyUnenforced } from "../../../proto/base/limit-kinds.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import { unenforcedOn } from "../../mechanisms/placement/limits.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Migration } from "./migration.ts";

export const OPTIONAL_LIMITS: Migration = {
  name: "limits that nodes ignore",
  level: 5,
  when: "after the upgrade",
  changes: {
    service: (service, view) =>
      mayNeedUnfitNode(view, service) ? { ...service, optionalLimits: service.spec.task.limits } : service,
  },
  *oldBehavior(view) {
    for (const { id, spec } of liveServices(view)) {
      const kinds = limitKindsIn(limitValuesOf(spec.task.limits));
      const [found] = (kinds.length === 0 ? [] : view.tasks.byService(id))
        .flatMap(({ nodeId, status }) => (isTerminal(status.state) ? [] : (view.nodes.get(nodeId) ?? [])))
        .flatMap((node) => unenforcedOn(node, kinds).map((kind) => ({ kind, host: nodeName(node) })));
      if (found !== undefined)
        yield {
          id: `limit-not-enforced/${spec.name}`,
          detail: `service ${spec.name} runs without its ${found.kind} limit on ${found.host}, where ${whyUnenforced(found.kind)}`,
          remedy: enforcementAdvice(found.kind, found.host),
        };
    }
  },
};

function mayNeedUnfitNode(view: ReadTx, { id, spec: { task } }: NormalizedService): boolean {
  const kinds = limitKindsIn(limitValuesOf(task.limits));
  if (kinds.length === 0) return false;
  // A node may be upgraded, or report to this leader, only after the migration, so one that has not reported which
  // limits it supports counts as unfit.
  const isFit = (node: NormalizedNode): boolean =>
    node.description.limitSupport !== undefined && unenforcedOn(node, kinds).length === 0;
  const copies = task.container.mounts.flatMap(({ source }) => view.volumes.byName(source));
  const used = [...view.tasks.byService(id), ...copies].flatMap(({ nodeId }) => view.nodes.get(nodeId) ?? []);
  return !used.every(isFit) || !view.nodes.all().some((node) => isFit(node) && meetsPlacement(node, task.placement));
}
