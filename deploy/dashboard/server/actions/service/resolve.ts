// Completes the edits of a route or an autoscaling policy from the stored service, because a command replaces all of it.

import { defined } from "../../../../../proto/base/assert.ts";
import { parseCsvFields, printCsvField } from "../../../../../proto/base/csv.ts";
import { printAutoscale } from "../../../../../proto/fields/autoscale.ts";
import { type NormalizedServiceSpec as Spec, normalizeService } from "../../../../../proto/model/objects.ts";
import { exactSize } from "../../../../../proto/model/routes/option-text.ts";
import type { OperationClient } from "../../../../client/operation.ts";
import type { ServiceAction, ServiceChange, TextFields } from "../../../api/actions.ts";
import type { Target } from "../handler.ts";
import { stateOf } from "../target.ts";
import { type RouteChange, editRoute, requireRoute } from "./route.ts";

export type Completed = RouteChange | { readonly kind: "autoscale"; readonly policy: string };
export type Change = Exclude<ServiceChange, { kind: "route" | "remove-route" | "autoscale" }> | Completed;
export type ResolvedAction = ServiceAction & { readonly completed?: Completed | undefined };

export async function resolveAction(client: OperationClient, action: ServiceAction): Promise<Target<ResolvedAction>> {
  const stored = await (await client.control()).getService({ ref: action.service }, { signal: client.signal });
  const { spec } = normalizeService(stored);
  return {
    action: { ...action, service: spec.name, completed: complete(spec, action) },
    state: stateOf(stored),
    isPinned: true,
  };
}

export function changeIn(action: ResolvedAction): Change {
  const isPartial = action.kind === "route" || action.kind === "remove-route" || action.kind === "autoscale";
  return isPartial ? defined(action.completed, "the completed edit") : action;
}

function complete(spec: Spec, change: ServiceChange): Completed | undefined {
  if (change.kind === "route") return editRoute(spec, change);
  if (change.kind === "remove-route")
    return { kind: "route", before: requireRoute(spec, change.route), after: undefined };
  if (change.kind !== "autoscale") return undefined;
  const fields = Object.entries({ ...autoscaleFields(spec), ...change.fields }).filter(([, value]) => value !== "");
  return { kind: "autoscale", policy: fields.map(([key, value]) => printCsvField({ key, value })).join(",") };
}

export function autoscaleFields({ autoscale }: Spec): TextFields | undefined {
  if (autoscale === undefined) return undefined;
  const fields = parseCsvFields(printAutoscale(autoscale));
  return Object.fromEntries(
    fields.map(({ key, value = "" }) => [key, key === "memory" ? exactSize(autoscale.memoryBytes) : value]),
  );
}
