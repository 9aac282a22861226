// Checks the data of a deploy's services as it will be once all of them are written.

import { rewrap, isSwarmError } from "../../../../proto/base/errors.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { checkData } from "../../services/check-data.ts";
import type { Draft } from "./draft.ts";

/** Call this after all steps are simulated. `names` are the file's services. Throws FailedPrecondition. */
export function checkPlannedData(real: ReadTx, { view }: Draft, names: readonly string[]): void {
  for (const service of names.flatMap((name) => liveServiceNamed(view, name) ?? [])) {
    const before = { view: real, service: real.services.get(service.id) };
    try {
      if (before.service !== service) checkData({ before, after: { view, service }, isComplete: true }, names);
    } catch (error) {
      throw isSwarmError(error) ? rewrap(error, `service ${service.spec.name}: ${error.message}`) : error;
    }
  }
}
