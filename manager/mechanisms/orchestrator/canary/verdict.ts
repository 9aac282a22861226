// Turns the judgement of a traffic canary into the service's next update status.

import { never } from "../../../../proto/base/assert.ts";
import { type TrafficCanary, UpdateStatus } from "../../../../proto/gen/objects.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { compose, asMessage } from "../../../../proto/model/note.ts";
import { type RollbackFacts, type Verdict, paused, rolledBack } from "../update/status.ts";
import { type Observation, judge } from "./judge.ts";

export function afterObservation(
  service: NormalizedService,
  { canary, observation }: { readonly canary: TrafficCanary; readonly observation: Observation },
  facts: RollbackFacts,
): Verdict {
  const judgement = judge(observation, canary.durationMs);
  const { name } = service.spec;
  switch (judgement.kind) {
    case "wait":
      return { kind: "goOn", service };
    case "rollBack":
      return rolledBack(service, compose(`because its canary ${judgement.reason}`), facts);
    case "pause": {
      const choices = `continue with "service promote ${name}", observe again with "service resume ${name}", or revert with "service rollback ${name}"`;
      return { kind: "stop", service: paused(service, compose(`because its canary ${judgement.reason}; ${choices}`)) };
    }
    case "promote": {
      const trafficCanary = { ...canary, verdict: `promoted: it ${judgement.reason}` };
      const status = service.updateStatus ?? UpdateStatus.create();
      const updateStatus = { ...status, canary: 0, ...asMessage("update in progress"), trafficCanary };
      // Storing the status causes another step, which starts the rolling update.
      return { kind: "stop", service: { ...service, updateStatus } };
    }
    default:
      return never(judgement);
  }
}
