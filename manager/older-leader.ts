// A call that is passed on to a leader of an older release: what that one does not know would be lost on the way, and nobody told.

import { SwarmError } from "../proto/base/errors.ts";
import type { ControlService } from "../proto/gen/control.ts";
import type { DeployStackRequest } from "../proto/gen/stacks.ts";
import { type FeatureFinder, features } from "../proto/model/features.ts";
import { type Program, releaseOf } from "../proto/model/levels.ts";
import { withKeptVolumePolicy } from "../proto/model/volume-policy.ts";

/** Of a call that sends a stream, each message. */
interface Call {
  readonly name: string;
  readonly request: unknown;
}

/** Calls that carry a spec, and the kind of object whose spec it is. */
const KINDS: Readonly<Partial<Record<keyof ControlService, string>>> = {
  createService: "service",
  updateService: "service",
  planService: "service",
  deployStack: "service",
  createNetwork: "network",
  updateNode: "node",
  updateCluster: "cluster",
};

function specsOf({ name, request }: Call): readonly (object | undefined)[] {
  if (name !== "deployStack") return [(request as { readonly spec?: object }).spec];
  return (request as DeployStackRequest).part?.services.map(({ spec }) => spec) ?? [];
}

/** Throws FailedPrecondition for what the leader would leave out. */
export function checkKnown(
  call: Call,
  leader: Program & { readonly addr: string },
  finder: FeatureFinder = features,
): void {
  const kind = KINDS[call.name as keyof ControlService];
  if (kind === undefined) return;
  const unknown = specsOf(call)
    // An older leader has no policy to return from, so it loses nothing of a request for the default.
    .flatMap((spec) => finder.in(kind, { spec: spec && withKeptVolumePolicy(spec, undefined) }))
    .find(({ level, otherwise }) => level > leader.level && otherwise === "refuse");
  if (unknown === undefined) return;
  throw new SwarmError(
    "FailedPrecondition",
    `${unknown.what} needs every manager at tsswarm ${releaseOf(unknown.level)} or later; the one at ${leader.addr}, which leads, runs ` +
      `${leader.version}: upgrade it first`,
  );
}
