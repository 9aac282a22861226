// What a rollback keeps of a service's current protection: that of its routes, and the ports that must stay closed.
// Pure.

import { shortList } from "../../../../proto/base/text.ts";
import type { NormalizedServiceSpec as Spec } from "../../../../proto/model/objects.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { withoutNewBypasses } from "./bypasses.ts";
import { keptText, withProtectionOf } from "./kept.ts";

/** Returns the same object if it lacks nothing. */
export function protectedRollback(
  view: ReadTx,
  { current, earlier }: Readonly<Record<"current" | "earlier", Spec>>,
): Spec {
  return withoutNewBypasses(withProtectionOf(view, earlier, current), current);
}

/** Says how each spec of `kept` differs from the same one of `earlier`. Undefined if none does. */
export function rollbackText({
  earlier,
  kept,
}: Readonly<Record<"earlier" | "kept", readonly Spec[]>>): string | undefined {
  const closed = kept.flatMap(({ endpoint, name }, index) =>
    endpoint.ports.length < (earlier[index]?.endpoint.ports.length ?? 0) ? name : [],
  );
  const routes = keptText({ earlier, kept });
  if (closed.length === 0) return routes;
  const ports = `a port of ${shortList(closed, 5)} stays unpublished, as it would bypass a protected route`;
  return routes === undefined ? ports : `${routes}, and ${ports}`;
}
