// Checks calls that are forwarded to a leader of an older release, which would silently drop fields that it does not
// know.

import { SwarmError } from "../../proto/base/errors.ts";
import type { ControlService } from "../../proto/gen/control.ts";
import type { SetRedisRequest } from "../../proto/gen/redis.ts";
import type { ClusterSpec } from "../../proto/gen/specs.ts";
import type { DeployStackRequest } from "../../proto/gen/stacks.ts";
import type { FeatureFinder } from "../../proto/model/feature-finder.ts";
import { features } from "../../proto/model/features.ts";
import { type ReleaseInfo, firstReleaseOfLevel } from "../../proto/model/levels.ts";
import { TRAFFIC_CANARIES } from "../../proto/model/routes/features.ts";
import { storedRouter, withKeptSettings } from "../../proto/model/service/kept-settings.ts";

/** A unary call, or one message of a request stream. */
interface Call {
  readonly name: string;
  readonly request: unknown;
}

/** The kind of object that a request would store, and the parts of each that it sets. */
type Stored = readonly [kind: string, ...objects: object[]];

const STORED: Readonly<Partial<Record<keyof ControlService, (request: never) => Stored>>> = {
  createService: (request) => ["service", specOf(request)],
  updateService: (request) => ["service", specOf(request)],
  planService: (request) => ["service", specOf(request)],
  deployStack: ({ part }: DeployStackRequest) => ["service", ...(part?.services.map(specOf) ?? [])],
  createNetwork: (request) => ["network", specOf(request)],
  updateNode: (request) => ["node", specOf(request)],
  updateCluster: (request) => ["cluster", specOf(request)],
  setBackupSchedule: (request) => ["backupDestination", { schedules: [request] }],
  restoreVolume: (request) => ["volumeRestore", request],
  addBackupDestination: (request) => ["backupDestination", request],
  updateBackupDestination: (request) => ["backupDestination", request],
  setRedis: ({ workerUrl }: SetRedisRequest) => ["redisSetting", { workerUrl: workerUrl || undefined }],
};

function specOf({ spec }: { readonly spec?: object | undefined }): object {
  return { spec: spec && withoutResets(spec) };
}

/** An older leader has none of these settings, so a request to remove one loses nothing. */
function withoutResets(spec: Partial<Pick<ClusterSpec, "router" | "onVolumeUnavailable">>): object {
  return { ...withKeptSettings(spec, undefined), router: storedRouter(spec.router) };
}

/** Throws FailedPrecondition if the leader would drop part of the request. */
export function checkLeaderSupports(
  call: Call,
  leader: ReleaseInfo & { readonly addr: string },
  finder: FeatureFinder = features,
): void {
  const [kind, ...objects] = STORED[call.name as keyof ControlService]?.(call.request as never) ?? [];
  if (kind === undefined) return;
  const hasCanary = (call.request as { readonly trafficCanary?: object }).trafficCanary !== undefined;
  const unknown = objects
    .flatMap((object) => finder.in(kind, object))
    .concat(hasCanary ? [TRAFFIC_CANARIES] : [])
    .find(({ level, otherwise }) => level > leader.level && otherwise === "refuse");
  if (unknown === undefined) return;
  throw new SwarmError(
    "FailedPrecondition",
    `${unknown.what} needs every manager at tsswarm ${firstReleaseOfLevel(unknown.level)} or later; the leader at ${leader.addr} runs ` +
      `${leader.version}: upgrade it first`,
  );
}
