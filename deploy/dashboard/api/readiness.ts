// The cluster's risks, and what it does about them by itself.

import type { NoParams, Status, Stream, View } from "./common.ts";

export interface RiskRow {
  readonly id: string;
  readonly status: Status;
  readonly detail: string;
  readonly remedy: string;
}

export interface StepRow {
  readonly nodeId: string;
  readonly nodeName: string;
  readonly status: Status;
  readonly message: string;
}

/** The current or latest upgrade or reboot. */
export interface MaintenanceView {
  readonly status: Status;
  readonly startedAtMs: number;
  readonly finishesAtMs: number | undefined;
  /** Undoes or stops it. Empty once it has ended. */
  readonly command: string;
  readonly steps: readonly StepRow[];
}

export interface AutomationRow {
  readonly name: string;
  readonly status: Status;
  /** Its state if it is on, or else the command that turns it on. */
  readonly detail: string;
}

export interface ReadinessViews {
  readonly automation: View<
    NoParams,
    { readonly rows: readonly AutomationRow[]; readonly maintenance: MaintenanceView | undefined }
  >;
}

export interface ReadinessStreams {
  readonly risks: Stream<NoParams, readonly RiskRow[]>;
}
