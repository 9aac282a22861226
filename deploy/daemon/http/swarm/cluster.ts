// The /swarm routes: init, join, leave, settings and tokens.

import type { SwarmJoinRequest } from "../../../../proto/gen/local.ts";
import { ClusterSpec } from "../../../../proto/gen/specs.ts";
import { checkRotationAccepted } from "../../../../proto/model/ca-rotation.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import { NO_CA } from "../../../docker/json/swarm/unsupported.ts";
import { readAvailability, readClusterSpec, readPools } from "../../../docker/json/swarm/read-cluster.ts";
import { UINT32 } from "../../../docker/json/swarm/read-values.ts";
import { empty, json } from "../server/response.ts";
import { HttpError } from "../server/errors.ts";
import { withStatuses } from "../server/statuses.ts";
import type { Routes } from "../route.ts";
import { AUTOLOCK_ROUTES, enableAutolock, untilKeyApplied } from "./autolock.ts";
import { readRotation, rejectInitialRoot } from "./cluster-ca.ts";
import { mutationRoute, versionOf } from "./request.ts";
import { clusterJson } from "./cluster-json.ts";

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
    if (rotateRoot !== undefined)
      checkRotationAccepted(rotateRoot, { before: before.rootCa, after: normalizeCluster(after).rootCa });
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
