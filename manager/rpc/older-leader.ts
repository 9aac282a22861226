// Checks calls that are forwarded to a leader of an older release, which would silently drop fields that it does not
// know.

import { SwarmError } from "../../proto/base/errors.ts";
import type { BackupDestinationRequest } from "../../proto/gen/backup-control.ts";
import type { ControlService } from "../../proto/gen/control.ts";
import type { SetRedisRequest } from "../../proto/gen/redis.ts";
import type { ClusterSpec } from "../../proto/gen/specs.ts";
import type { DeployStackRequest } from "../../proto/gen/stacks.ts";
import type { FeatureFinder } from "../../proto/model/feature-finder.ts";
import { REDIS_WORKER_URL, features } from "../../proto/model/features.ts";
import { type ReleaseInfo, firstReleaseOfLevel } from "../../proto/model/levels.ts";
import { TRAFFIC_CANARIES } from "../../proto/model/routes/features.ts";
import { storedRouter, withKeptSettings } from "../../proto/model/service/kept-settings.ts";
import { SFTP } from "../../proto/model/volume/features.ts";

/** A unary call, or one message of a request stream. */
interface Call {
  readonly name: string;
  readonly request: unknown;
}

/** Maps calls that carry a spec to the spec's object kind. */
const KINDS: Readonly<Partial<Record<keyof ControlService, string>>> = {
  createService: "service",
  updateService: "service",
  planService: "service",
  deployStack: "service",
  createNetwork: "network",
  updateNode: "node",
  updateCluster: "cluster",
  setBackupSchedule: "backupDestination",
  restoreVolume: "volumeRestore",
  addBackupDestination: "backupDestination",
  updateBackupDestination: "backupDestination",
  setRedis: "redisSetting",
};

function specsOf({ name, request }: Call): readonly (object | undefined)[] {
  if (name !== "deployStack") return [(request as { readonly spec?: object }).spec];
  return (request as DeployStackRequest).part?.services.map(({ spec }) => spec) ?? [];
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
  const kind = KINDS[call.name as keyof ControlService];
  if (kind === undefined) return;
  const hasCanary = (call.request as { readonly trafficCanary?: object }).trafficCanary !== undefined;
  const hasWorkerUrl = ((call.request as Partial<SetRedisRequest>).workerUrl ?? "") !== "";
  const unknown = specsOf(call)
    .flatMap((spec) => finder.in(kind, { spec: spec && withoutResets(spec) }))
    .concat(call.name === "setBackupSchedule" ? finder.in(kind, { schedules: [call.request] }) : [])
    .concat(hasCanary ? [TRAFFIC_CANARIES] : [])
    .concat((call.request as Partial<BackupDestinationRequest>).repository?.ssh === undefined ? [] : [SFTP])
    .concat(hasWorkerUrl ? [REDIS_WORKER_URL] : [])
    .concat(kind === "volumeRestore" ? finder.in(kind, call.request as object) : [])
    .find(({ level, otherwise }) => level > leader.level && otherwise === "refuse");
  if (unknown === undefined) return;
  throw new SwarmError(
    "FailedPrecondition",
    `${unknown.what} needs every manager at tsswarm ${firstReleaseOfLevel(unknown.level)} or later; the leader at ${leader.addr} runs ` +
      `${leader.version}: upgrade it first`,
  );
}
