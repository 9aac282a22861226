// Serves the views of networks, volumes, secrets and configs.

import { NETWORK_DOCTOR_MS } from "../../../client/describe/network-doctor.ts";
import type { ResourceStreams, ResourceViews, VolumeList } from "../../api/resources.ts";
import type { StreamHandlers, ViewContext, ViewHandlers } from "../handlers.ts";
import { doctorReport } from "./resources/doctor.ts";
import { configContent, fileRows, fileVersions } from "./resources/files.ts";
import { networkDetail, networkRows, portRows } from "./resources/networks.ts";
import { volumeActivity } from "./resources/volume-activity.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";

const COPIES_MAX = 5_000;

export const RESOURCE_VIEWS: ViewHandlers<ResourceViews> = {
  networks: { load: ({ snapshot }) => ({ networks: networkRows(snapshot), ports: portRows(snapshot) }) },
  network: { load: (context, { name = "" }) => networkDetail(context, name), throttleMs: 2_000, everyMs: 15_000 },
  // Each load queries every node.
  volumes: {
    load: ({ control, signal }) => listVolumes(control, { sizes: false, signal }),
    throttleMs: 10_000,
    everyMs: 30_000,
  },
  // Replicas and backups also become late without a change.
  volumeActivity: { load: ({ nowMs, snapshot }) => volumeActivity(snapshot, nowMs), everyMs: 10_000 },
  files: { load: ({ snapshot }) => fileRows(snapshot) },
  configContent: {
    load: (context, { id = "" }) => configContent(context, id),
    dependsOn: ({ configs }, { id = "" }) => [configs.get(id)],
  },
  fileVersions: { load: (context, { id = "" }) => fileVersions(context, id), throttleMs: 2_000 },
};

export const RESOURCE_STREAMS: StreamHandlers<ResourceStreams> = {
  async *networkDoctor({ client, signal }) {
    const control = await client.control();
    yield doctorReport(await control.networkDoctor({}, { signal, timeoutMs: NETWORK_DOCTOR_MS }));
  },
  async *volumeSizes({ client, signal }) {
    yield await listVolumes(await client.control(), { sizes: true, signal });
  },
};

async function listVolumes(
  control: ViewContext["control"],
  { signal, sizes }: { readonly sizes: boolean; readonly signal: AbortSignal },
): Promise<VolumeList> {
  const { volumes, warnings } = await collectPages(control.listClusterVolumes({ filters: [], sizes }, { signal }));
  const cut = `only the first ${COPIES_MAX} of ${volumes.length} copies are shown; "tsswarm volume ls --cluster" lists all`;
  return {
    copies: volumes.slice(0, COPIES_MAX).map(({ homeOf, hostname, name, nodeId, sizeBytes, status, users }) => ({
      name,
      nodeId,
      node: hostname,
      status,
      services: users,
      homeOf,
      ...(sizeBytes === undefined ? {} : { sizeBytes }),
    })),
    warnings: volumes.length > COPIES_MAX ? [cut, ...warnings] : warnings,
  };
}
