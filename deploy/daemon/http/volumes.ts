// The routes for this node's volumes.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { PruneVolumesRequest, RemoveVolumeRequest_Scope as Scope, Volume } from "../../../proto/gen/local.ts";
import { takeBoolean } from "../../../proto/model/filters.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { volumeJson } from "../../docker/json/volume.ts";
import { empty, json } from "./server/response.ts";
import { HttpError } from "./server/errors.ts";
import type { Routes } from "./route.ts";

const NO_CLUSTER_VOLUMES = "cluster volumes are not supported: use a local volume that mounts a file server";

export const VOLUME_ROUTES: Routes = {
  "GET /volumes": async (request, { local }) => {
    const filters = request.query.filters();
    const { volumes } = await collectPages(local.listVolumes({ filters }, request));
    return json({ Volumes: volumes.map(volumeJson), Warnings: null });
  },
  "GET /volumes/{ref}": async (request, { local }) => {
    const { volume = Volume.create() } = await local.inspectVolume({ name: request.ref }, request);
    return json(volumeJson(volume));
  },
  "POST /volumes/create": async (request, { local }) => {
    const body = await request.json();
    if (body.has("ClusterVolumeSpec")) throw new HttpError(501, NO_CLUSTER_VOLUMES);
    const requested = {
      name: body.string("Name"),
      driver: body.string("Driver"),
      labels: body.stringMap("Labels"),
      options: body.stringMap("DriverOpts"),
    };
    const { volume = Volume.create() } = await local.createVolume(requested, request);
    return json(volumeJson(volume), 201);
  },
  "PUT /volumes/{ref}": () => {
    throw new HttpError(501, NO_CLUSTER_VOLUMES);
  },
  "DELETE /volumes/{ref}": async (request, { local }) => {
    try {
      await local.removeVolume({ name: request.ref, scope: Scope.DOCKER_API }, request);
    } catch (error) {
      if (!request.query.boolean("force") || !isSwarmError(error, "NotFound")) throw error;
    }
    return empty();
  },
  "POST /volumes/prune": async (request, { local }) => {
    // Before API 1.42, prune also removed named volumes.
    const { isOn: all = request.version < 42, others: filters } = takeBoolean(request.query.filters(), "all");
    const removed = await Array.fromAsync(local.pruneVolumes(PruneVolumesRequest.create({ all, filters }), request));
    return json({
      VolumesDeleted: removed.map(({ name }) => name),
      SpaceReclaimed: removed.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    });
  },
};
