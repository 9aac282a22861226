// Tells a request to scale an autoscaled service from a redeploy of a stack file, whose count is only the initial one.

import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { withScaledCount } from "../../../../proto/model/service/autoscale.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { Fields } from "../../../docker/json/fields.ts";

interface Update {
  readonly body: Fields;
  readonly spec: NormalizedServiceSpec;
}

/** Leaves the number of replicas to the autoscaler, unless the request sets it. The managers then reject it. */
export function withAutoscaledCount({ body, spec }: Update, stored: NormalizedServiceSpec): Update {
  const { autoscale: policy } = stored;
  const count = replicasOf(spec);
  if (policy === undefined || count === undefined) return { body, spec };
  // `docker stack deploy` omits the count if its file does. The default of 1 would be a request to scale.
  const isOmitted = !body.object("Mode").object("Replicated").has("Replicas");
  // A client that scales sends back what it read, which always has a runtime. A stack file has none.
  const isFromFile = STACK_LABEL in spec.labels && !body.object("TaskTemplate").has("Runtime");
  // No service has a count outside its range, and 0 is meant to stop it.
  const isPossible = count >= Math.max(1, policy.min) && count <= policy.max;
  if (!isOmitted && !(isFromFile && isPossible)) return { body, spec };
  // Otherwise the file's count would read back instead of the real one.
  return {
    body: isOmitted ? body : Fields.of({ ...body.json, Mode: { Replicated: {} } }),
    spec: withScaledCount(spec, stored),
  };
}
