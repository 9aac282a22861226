// Keeps tasks off the nodes that cannot enforce their resource limits.

import { isMigrated } from "../../../proto/model/migrated.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import {
  type LimitKind,
  enforcementAdvice,
  limitKindsIn,
  limitValuesOf,
  whyUnenforced,
} from "../../../proto/base/limit-kinds.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Rejection } from "./rejections.ts";

/** The limits that the task's node must enforce. Those that 0.4.0 let the service run without are left out. */
export function requiredLimits(view: ReadTx, { serviceId, spec }: NormalizedTask): readonly LimitKind[] {
  const values = limitValuesOf(spec.limits);
  if (limitKindsIn(values).length === 0 || !isMigrated(view, 5)) return [];
  const optional = view.services.get(spec.oneOff?.serviceId ?? serviceId)?.optionalLimits;
  return limitKindsIn(values, { except: optional && limitValuesOf(optional) });
}

/** A node of 0.4.0 reports nothing, and counts as able. */
export function unenforcedOn({ description }: NormalizedNode, kinds: readonly LimitKind[]): readonly LimitKind[] {
  return kinds.filter((kind) => description.limitSupport?.missing.includes(kind) === true);
}

export function rejectedByLimit(node: NormalizedNode, kind: LimitKind): Rejection {
  return {
    message: `the node cannot enforce the ${kind} limit: ${whyUnenforced(kind)}`,
    remedy: `${enforcementAdvice(kind, nodeName(node))}, or remove the limit`,
  };
}
