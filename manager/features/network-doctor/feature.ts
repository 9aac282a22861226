// Registers the call behind `network doctor`.

import { type DoctorDeps, NetworkDoctor } from "./doctor.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";

export function handlers(deps: DoctorDeps): FeatureHandlers {
  return { networkDoctor: (_request, { signal }) => new NetworkDoctor(deps).examine(signal) };
}
