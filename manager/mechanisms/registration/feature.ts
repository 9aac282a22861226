// What a directory's feature.ts may export. manager/features/index.ts lists those files, and the leader and the control
// API are built from that list. Each function names the dependencies that it needs, and the compiler checks that the
// leader supplies them.

import type { Logger } from "../../../proto/base/log.ts";
import type { NewId } from "../passes/pass.ts";
import type { ClusterControl } from "../calls/cluster-control.ts";
import type { AlertCheck } from "./alert-check.ts";
import type { StagedPasses } from "./stages.ts";
import type { TermState } from "./term-state.ts";
import type { Operations } from "../../operations/blockers.ts";

export interface ManagerFeature<HandlerDeps, WorkerDeps, PassDeps> {
  /**
   * Called whenever the passes must start afresh, and for each simulation. A simulation supplies only `PassBasics` and
   * the catalog, so any other dependency must be optional.
   */
  readonly passes?: (deps: PassDeps) => StagedPasses;
  /** Called once in each term. */
  readonly workers?: (deps: WorkerDeps) => readonly Worker[];
  /** Also called for each call of a viewer or deployer, with a store that limits them. It must be cheap. */
  readonly handlers?: (deps: HandlerDeps) => FeatureHandlers;
  readonly operations?: Operations;
  readonly alerts?: readonly AlertCheck[];
  /** Runs before a manager loses its role. It throws to reject the change. */
  readonly beforeDemotion?: (deps: WorkerDeps, nodeId: string, signal: AbortSignal) => Promise<void>;
}

/** Runs on the leader until the signal aborts. If it rejects, the manager stops. */
export type Worker = (signal: AbortSignal) => Promise<void>;

export type FeatureHandlers = Partial<ClusterControl>;

export interface PassBasics {
  readonly newId: NewId;
  /** Returns jitter in [0, 1). */
  readonly draw: () => number;
  readonly termState: TermState;
}

export interface TermBasics {
  readonly logger: Logger;
  readonly termState: TermState;
}
