// Collects what the features of index.ts register, for the leader and the control API.

import type { AlertCheck } from "../mechanisms/registration/alert-check.ts";
import { ALERT_EVENTS } from "../../proto/model/monitoring/webhook.ts";
import type { NewId, Pass } from "../mechanisms/passes/pass.ts";
import { TermState } from "../mechanisms/registration/term-state.ts";
import { STAGES } from "../mechanisms/registration/stages.ts";
import { hidingKeptTasks } from "../mechanisms/orchestrator/restore/hide-kept.ts";
import type { ManagerFeature } from "../mechanisms/registration/feature.ts";
import type { Operations } from "../operations/blockers.ts";
import { OPERATION_KINDS } from "../../proto/model/operation.ts";

import * as registered from "./index.ts";

type Registered = (typeof registered)[keyof typeof registered];

/** The intersection of the features' first parameters, so that a feature's needs come and go with its line in index.ts. */
type DepsOf<Part extends string> = (
  Registered extends infer F ? (F extends Record<Part, infer Fn> ? Fn : never) : never
) extends (deps: infer Deps, ...rest: never[]) => unknown
  ? Deps
  : never;

export type HandlerDeps = DepsOf<"handlers">;
export type WorkerDeps = DepsOf<"workers"> & DepsOf<"beforeDemotion">;
/** What the passes get from a real leader. A simulation needs none of it. */
export type PassDeps = Partial<Omit<DepsOf<"passes">, "newId" | "draw" | keyof Catalog>>;

export const MANAGER_FEATURES: readonly ManagerFeature<HandlerDeps, WorkerDeps, DepsOf<"passes">>[] =
  Object.values(registered);

/** A feature cannot import those above it, so one that needs them all gets this among its dependencies. */
export interface Catalog {
  readonly operations: Operations;
  readonly alertChecks: readonly AlertCheck[];
  readonly leaderPasses: typeof leaderPasses;
}

export const CATALOG: Catalog = {
  operations: MANAGER_FEATURES.flatMap(({ operations = [] }) => operations).toSorted(
    (a, b) => OPERATION_KINDS.indexOf(a.kind) - OPERATION_KINDS.indexOf(b.kind),
  ),
  alertChecks: MANAGER_FEATURES.flatMap(({ alerts = [] }) => alerts).toSorted(
    (a, b) => ALERT_EVENTS.indexOf(a.event) - ALERT_EVENTS.indexOf(b.event),
  ),
  leaderPasses,
};

/** Creates all passes in the order in which they run. `draw` supplies jitter in [0, 1), and the default is no jitter. */
export function leaderPasses(newId: NewId, draw: () => number = () => 0, deps: PassDeps = {}): readonly Pass[] {
  const all = { termState: new TermState(), ...deps, ...CATALOG, newId, draw };
  const staged = MANAGER_FEATURES.map(({ passes }) => passes?.(all));
  return STAGES.flatMap((stage) => staged.flatMap((passes) => passes?.[stage] ?? [])).map(hidingKeptTasks);
}
