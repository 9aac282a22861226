// Tries to recover a lost volume, to check the remedy that a prediction offers.

import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Impact } from "../../../proto/gen/whatif.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { DESTINATION } from "../backups/initial-state.ts";
import type { Experiment } from "./experiment.ts";
import type { Finding } from "./findings.ts";
import { uses } from "./observe.ts";

const RESTORE = { destination: DESTINATION, target: "", backupRef: "", nodeRef: "", overwrite: true, stop: true };
const COMMANDS: Readonly<Record<string, (control: ClusterControl, volume: string) => Promise<unknown>>> = {
  failover: (control, name) => control.failoverVolume({ name, nodeRef: "", force: true, dryRun: false }, LOCAL),
  restore: (control, volume) => control.restoreVolume({ ...RESTORE, volume }, LOCAL),
};

export function predictedRecovery({ name, remedy }: Impact): readonly Finding[] {
  if (remedy.includes("no other node can run its task")) return [];
  const command = Object.keys(COMMANDS).find((each) => remedy.includes(`tsswarm volume ${each} ${name}`));
  return command === undefined ? [] : [{ what: `volume returns by ${command}`, name }];
}

export async function observeRecovery(experiment: Experiment, name: string): Promise<readonly Finding[]> {
  for (const [command, send] of Object.entries(COMMANDS)) {
    try {
      await experiment.call((control) => send(control, name));
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition", "NotFound")) throw error;
      experiment.world.trace(`the ${command} of ${name} fails: ${errorText(error)}`);
      continue;
    }
    await experiment.settle();
    if (experiment.running().some((task) => uses(task, name))) return [{ what: `volume returns by ${command}`, name }];
  }
  return [];
}
