// Serves the views of networks, secrets and configs.

import { NETWORK_DOCTOR_MS } from "../../../client/describe/network-doctor.ts";
import type { ResourceStreams, ResourceViews } from "../../api/resources.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";
import { doctorReport } from "./resources/doctor.ts";
import { configContent, fileRows, fileVersions } from "./resources/files.ts";
import { networkDetail, networkRows, portRows } from "./resources/networks.ts";

export const RESOURCE_VIEWS: ViewHandlers<ResourceViews> = {
  networks: { load: ({ snapshot }) => ({ networks: networkRows(snapshot), ports: portRows(snapshot) }) },
  network: { load: (context, { name = "" }) => networkDetail(context, name), throttleMs: 2_000, everyMs: 15_000 },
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
};
