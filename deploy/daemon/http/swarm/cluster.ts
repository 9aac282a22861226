// The /swarm routes: init, join, leave, settings and tokens.

import type { SwarmJoinRequest } from "../../../../proto/gen/local.ts";
import { ClusterSpec } from "../../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import { NO_CA, NO_LOCK, SNAPSHOTS } from "../../../docker/json/swarm/unsupported.ts";
import { readAvailability, readClusterSpec, readPools } from "../../../docker/json/swarm/read-cluster.ts";
import { UINT32 } from "../../../docker/json/swarm/read-values.ts";
import { empty, json } from "../server/response.ts";
import { HttpError } from "../server/errors.ts";
import { withStatuses } from "../server/statuses.ts";
import type { Routes } from "../route.ts";
import { mutationRoute, versionOf } from "./request.ts";
import { RAFT_SETTINGS, clusterJson } from "./cluster-json.ts";

export const CLUSTER_ROUTES: Routes = {
  "GET /swarm": async (request, { control }) => {
    const cluster = normalizeCluster(await control.getCluster({}, request));
    const { joinTokenManager, joinTokenWorker } = cluster.rootCa;
    return json({ ...clusterJson(cluster), JoinTokens: { Worker: joinTokenWorker, Manager: joinTokenManager } });
  },
  "POST /swarm/init": mutationRoute(async (request, { local }) => {
    const body = await request.json();
    rejectUnsupported(body.object("Spec"), { isLocking: body.boolean("AutoLockManagers") });
    const fixed = {
      name: "default",
      addressPools: readPools(body),
      dataPathPort: body.integer("DataPathPort", UINT32),
    };
    const spec = readClusterSpec(body.object("Spec"), ClusterSpec.create(fixed));
    const { nodeId } = await local.swarmInit(
      { ...readOwnNode(body), spec, forceNewCluster: body.boolean("ForceNewCluster") },
      request,
    );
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
  "POST /swarm/update": mutationRoute(async (request, { control }) => {
    const { query } = request;
    const body = await request.json();
    const before = normalizeCluster(await control.getCluster({}, request));
    rejectUnsupported(body, { isLocking: query.boolean("rotateManagerUnlockKey") });
    const rotate = {
      rotateWorkerToken: query.boolean("rotateWorkerToken"),
      rotateManagerToken: query.boolean("rotateManagerToken"),
    };
    await control.updateCluster(
      { version: versionOf(request), spec: readClusterSpec(body, before.spec), ...rotate },
      request,
    );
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

function rejectUnsupported(spec: Fields, { isLocking }: { readonly isLocking: boolean }): void {
  if (isLocking || spec.object("EncryptionConfig").boolean("AutoLockManagers"))
    throw new HttpError(501, `autolock is not supported: ${NO_LOCK}`);
  const ca = spec.object("CAConfig");
  if (ca.integer("ForceRotate") > 0 || ca.string("SigningCACert") !== "" || ca.objects("ExternalCAs").length > 0)
    throw new HttpError(501, `changing the CA is not supported: ${NO_CA}`);
  for (const [key, own] of Object.entries(RAFT_SETTINGS))
    if (![0, own].includes(spec.object("Raft").integer(key)))
      throw new HttpError(501, `Raft.${key} is ${own} and cannot be set: ${SNAPSHOTS}`);
  if (Object.keys(spec.stringMap("Labels")).length > 0)
    throw new HttpError(501, "swarm labels are not supported: label nodes or services instead");
}
