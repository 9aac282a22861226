// The /swarm routes: init, join, leave, settings and tokens.

import { UpdateClusterRequest } from "../../../../proto/gen/control.ts";
import type { SwarmJoinRequest } from "../../../../proto/gen/local.ts";
import { ClusterSpec } from "../../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import { pendingWarning, untilRewrapped } from "../../../client/operations/swarm/autolock.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import { readAvailability, readClusterSpec, readPools } from "../../../docker/json/swarm/read-cluster.ts";
import { UINT32 } from "../../../docker/json/swarm/read-values.ts";
import { NO_CA } from "../../../docker/json/swarm/unsupported.ts";
import type { Route, Routes } from "../route.ts";
import { HttpError } from "../server/errors.ts";
import { empty, json } from "../server/response.ts";
import { withStatuses } from "../server/statuses.ts";
import { readForceRotate, readRotation, rejectInitialRoot } from "./cluster-ca.ts";
import { clusterJson } from "./cluster-json.ts";
import { mutationRoute, versionOf } from "./request.ts";

const AUTOLOCK_ROUTES: Routes = {
  "GET /swarm/unlockkey": async (request, { control }) =>
    json({ UnlockKey: (await control.getUnlockKey({}, request)).key }),
  "POST /swarm/unlock": withStatuses({ PermissionDenied: 401 }, async (request, { local }) => {
    await local.swarmUnlock({ key: (await request.json()).string("UnlockKey") }, request);
    return empty(200);
  }),
};

export const CLUSTER_ROUTES: Routes = {
  ...AUTOLOCK_ROUTES,
  "GET /swarm": async (request, { control }) => {
    const cluster = normalizeCluster(await control.getCluster({}, request));
    const { joinTokenManager, joinTokenWorker } = cluster.rootCa;
    return json({ ...clusterJson(cluster), JoinTokens: { Worker: joinTokenWorker, Manager: joinTokenManager } });
  },
  "POST /swarm/init": mutationRoute(async (request, backend) => {
    const body = await request.json();
    rejectUnsupported(body.object("Spec"));
    rejectInitialRoot(body.object("Spec"));
    const forceRotate = readForceRotate(body.object("Spec"));
    const fixed = {
      name: "default",
      addressPools: readPools(body),
      dataPathPort: body.integer("DataPathPort", UINT32),
    };
    const given = readClusterSpec(body.object("Spec"), ClusterSpec.create(fixed));
    const spec = body.boolean("AutoLockManagers") ? { ...given, autolock: true } : given;
    const { nodeId, unlockKey = "" } = await backend.local.swarmInit(
      { ...readOwnNode(body), spec, forceNewCluster: body.boolean("ForceNewCluster") },
      request,
    );
    // A cluster that is forced from existing state retains its settings.
    if (spec.autolock === true && unlockKey === "") await enableAutolock(request, backend);
    if (forceRotate > 0 && !body.boolean("ForceNewCluster")) await storeForceRotate(forceRotate, request, backend);
    return json(nodeId);
  }),
  "POST /swarm/join": mutationRoute(async (request, { local }) => {
    const body = await request.json();
    await local.swarmJoin(
      { ...readOwnNode(body), remoteAddrs: body.strings("RemoteAddrs"), token: body.string("JoinToken") },
      request,
    );
    return empty(200);
  }),
  "POST /swarm/leave": withStatuses({ FailedPrecondition: 503 }, async (request, { local }) => {
    await local.swarmLeave({ force: request.query.boolean("force") }, request);
    return empty(200);
  }),
  "POST /swarm/update": mutationRoute(async (request, backend) => {
    const { control } = backend;
    const { query } = request;
    const body = await request.json();
    const before = normalizeCluster(await control.getCluster({}, request));
    rejectUnsupported(body);
    const rotate = {
      rotateWorkerToken: query.boolean("rotateWorkerToken"),
      rotateManagerToken: query.boolean("rotateManagerToken"),
      rotateUnlockKey: query.boolean("rotateManagerUnlockKey"),
    };
    const rotateRoot = readRotation(body, before.rootCa);
    const after = await control.updateCluster(
      { version: versionOf(request), spec: readClusterSpec(body, before.spec), ...rotate, rotateRoot },
      request,
    );
    if (after.autolock?.generation !== before.autolock?.generation) await untilKeyApplied(request, backend);
    return empty(200);
  }),
};

function readOwnNode(body: Fields): Omit<SwarmJoinRequest, "remoteAddrs" | "token"> {
  const listenAddr = body.string("ListenAddr");
  return {
    // The Docker CLI sends this when the user gave no address. The daemon's flag applies in that case.
    listenAddr: listenAddr === `0.0.0.0:${DEFAULTS.clusterPort}` ? "" : listenAddr,
    advertiseAddr: body.string("AdvertiseAddr"),
    dataPathAddr: body.string("DataPathAddr"),
    availability: readAvailability(body),
  };
}

function rejectUnsupported(spec: Fields): void {
  if (spec.object("CAConfig").objects("ExternalCAs").length > 0)
    throw new HttpError(501, `an external CA is not supported: ${NO_CA}`);
}

/** Docker's response has no place for a warning, so unreachable managers are named in the daemon's log. */
async function untilKeyApplied(...[request, { clock, control, logger }]: Parameters<Route>): Promise<void> {
  const status = await untilRewrapped(() => control.getUnlockKey({}, request), { clock, signal: request.signal });
  const warning = pendingWarning(status);
  if (warning !== undefined) logger.warn(warning);
}

async function enableAutolock(...[request, backend]: Parameters<Route>): Promise<void> {
  const { meta, spec } = normalizeCluster(await backend.control.getCluster({}, request));
  const tokens = { rotateWorkerToken: false, rotateManagerToken: false };
  await backend.control.updateCluster({ version: meta.version, spec: { ...spec, autolock: true }, ...tokens }, request);
  await untilKeyApplied(request, backend);
}

/** The root is new, so it is not rotated. */
async function storeForceRotate(forceRotate: number, ...[request, { control }]: Parameters<Route>): Promise<void> {
  const { meta, rootCa } = normalizeCluster(await control.getCluster({}, request));
  const rotateRoot = { caCertPem: Buffer.from(rootCa.caCertPem).toString(), forceRotate };
  await control.updateCluster(UpdateClusterRequest.create({ version: meta.version, rotateRoot }), request);
}
