// What goes wrong in a run of `--upgrades`. Consecutive seeds take turns, so that a few of them cover every case.

import { MaintenanceStep_State as Step } from "../../../proto/gen/maintenance.ts";
import type { Defect } from "../../support/clusters/fake-host.ts";

export interface Scenario {
  readonly name: string;
  readonly defect?: Defect;
  /** A node loses power when its step is in this state. */
  readonly cutIn?: Step;
  readonly killsLeaders?: boolean;
  /** The user rolls back instead of finishing. */
  readonly regrets?: boolean;
  /** Unset if either outcome is right. */
  readonly succeeds?: boolean;
}

const DEFECTS: readonly Defect[] = ["checksum", "crash", "no containers", "cannot lead"];
const PHASES = ["PREPARING", "RESTARTING", "VERIFYING", "CONFIRMING", "DONE"] as const;

export const SCENARIOS: readonly Scenario[] = [
  { name: "no fault", succeeds: true },
  { name: "killed leaders", killsLeaders: true, succeeds: true },
  { name: "killed leaders in a rollback", killsLeaders: true, regrets: true, succeeds: false },
  ...DEFECTS.map((defect) => ({ name: `bad package: ${defect}`, defect, succeeds: false })),
  ...PHASES.map((phase) => ({ name: `power cut: ${phase}`, cutIn: Step[phase] })),
  { name: "power cut: ROLLING_BACK", cutIn: Step.ROLLING_BACK, regrets: true, succeeds: false },
];
