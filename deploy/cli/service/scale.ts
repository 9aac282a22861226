// `tsswarm service scale`: sets the number of replicas of one or more services.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { FIXED_COUNT_HINT } from "../../../proto/model/service/autoscale.ts";
import { type Context, failureText, print, warn } from "../context.ts";
import { parseIntegerFlag } from "../options.ts";
import { changeService } from "../../client/operations/service/change.ts";
import { withReplicas } from "./flags/mode.ts";
import { imageVolumesOf } from "../../client/operations/service/images.ts";
import { converge } from "./progress.ts";
import { convergeTarget } from "./rollback.ts";

interface ScaleRequest {
  readonly ref: string;
  readonly replicas: number;
}

const WRONG_MODE = "scale can only be used with replicated or replicated-job mode";

/** Parses "web=3". Throws InvalidArgument. */
export function parseScale(text: string): ScaleRequest {
  const at = text.indexOf("=");
  if (at <= 0)
    throw new SwarmError("InvalidArgument", `invalid scale specifier '${text}': it must be SERVICE=REPLICAS`);
  const ref = text.slice(0, at);
  const flag = `the replicas of ${ref}`;
  return { ref, replicas: parseIntegerFlag(text.slice(at + 1), { flag, min: 0, max: 4_294_967_295 }) };
}

/** Rejects an autoscaled service even if it has that many replicas now, because they would not stay. */
function scaledSpec(spec: NormalizedServiceSpec, replicas: number): NormalizedServiceSpec {
  if (spec.autoscale !== undefined)
    throw new SwarmError("FailedPrecondition", `service ${spec.name} is autoscaled: ${FIXED_COUNT_HINT}`);
  return { ...spec, mode: withReplicas(spec.mode, replicas, WRONG_MODE) };
}

/** If one service cannot be scaled, the others are still scaled. */
export async function scaleServices(
  context: Context,
  pairs: readonly string[],
  options: { readonly detach?: boolean },
): Promise<void> {
  const scaled: ReturnType<typeof convergeTarget>[] = [];
  for (const { ref, replicas } of pairs.map(parseScale)) {
    try {
      const { service, warnings } = await changeService(context, ref, async ({ spec }) => ({
        spec: scaledSpec(spec, replicas),
        imageVolumes: replicas === 1 ? await imageVolumesOf(context, spec) : undefined,
      }));
      // A service with one replica uses its data exclusively, and its backups depend on that.
      const mayAffectData = replicas === 1 || service?.spec?.backups !== undefined;
      if (mayAffectData) for (const warning of warnings) warn(context, `${ref}: ${warning}`);
      print(context, `${ref} scaled to ${replicas}`);
      scaled.push(convergeTarget(service));
    } catch (error) {
      if (!isSwarmError(error) || error.code === "Unavailable" || error.code === "Cancelled") throw error;
      warn(context, `${ref}: ${failureText(error)}`);
      context.exit(1);
    }
  }
  if (options.detach === true) return;
  for (const service of scaled) await converge(context, { ...service, quiet: false });
}
