// Registers `doctor --cluster`: its calls, the daily check with its alert, and the heartbeat.

import { type LeaderWhatIfDeps, whatIfDepsOf } from "../whatif/leader-deps.ts";
import { type DoctorDeps, NetworkDoctor } from "../network-doctor/doctor.ts";
import type { ListAlertsDeps } from "../alerts/list.ts";
import { type HeartbeatDeps, sendHeartbeats } from "./heartbeat.ts";
import type { Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { checkClusterDaily } from "./daily.ts";
import { readinessHandlers } from "./handlers.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { riskFound, storedCheck } from "./stored.ts";
import type { CheckDeps } from "./check.ts";
import { predictEach } from "../whatif/predict.ts";
import type { StallSource } from "../../operations/stall-clock.ts";

type Deps = LeaderWhatIfDeps & DoctorDeps & ListAlertsDeps;

export function workers(deps: Deps & HeartbeatDeps & { readonly stallClock: StallSource }): readonly Worker[] {
  return [(signal) => checkClusterDaily(withProbes(deps), signal), (signal) => sendHeartbeats(deps, signal)];
}

export function handlers(deps: Deps): FeatureHandlers {
  return readinessHandlers(withProbes(deps));
}

export const alerts: readonly AlertCheck[] = [
  {
    event: "risk",
    objectType: "risk",
    find: riskFound,
    subjects: (view) => storedCheck(view).risks.map(({ id }) => id),
    affectedBy: ({ kind, object, old }) =>
      kind === "clusterCheck" ? [...object.risks, ...(old?.risks ?? [])].map(({ id }) => id) : [],
  },
];

function withProbes<D extends Deps>(deps: D): D & CheckDeps {
  return {
    ...deps,
    examineNetwork: (signal) => new NetworkDoctor(deps).examine(signal),
    predictEach: (signal) => predictEach(whatIfDepsOf(deps), signal),
  };
}
