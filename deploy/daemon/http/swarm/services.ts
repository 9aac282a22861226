// The routes for services.

import { isDeepStrictEqual } from "node:util";
import { invalid } from "../../../../proto/base/errors.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import type { ServiceWithCounts } from "../../../../proto/gen/control.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { registryOfImage } from "../../../../proto/model/image/reference.ts";
import { type NormalizedServiceSpec, normalizeService } from "../../../../proto/model/objects.ts";
import { randomName } from "../../../../proto/model/random-name.ts";
import { imageWithDigest } from "../../../../proto/model/image/service-image.ts";
import { expiryWarning } from "../../../../proto/model/image/credential-expiry.ts";
import type { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { listOrNull } from "../../../docker/json/container/host-config.ts";
import { effectiveSettingsJson } from "../../../docker/json/objects.ts";
import type { Json } from "../../../docker/json/value.ts";
import { apiServiceJson, ownServiceJson } from "../../../docker/json/swarm/api-json.ts";
import { withDockerForm } from "../../../docker/json/swarm/api-spec.ts";
import { mergeJson } from "../../../docker/json/swarm/json-paths.ts";
import { checkOutputOnly } from "../../../docker/json/swarm/output-only.ts";
import { serviceWarnings } from "../../../docker/json/swarm/read-container.ts";
import { readServiceSpec } from "../../../docker/json/swarm/read-service.ts";
import { withProfiles } from "../../../docker/json/swarm/profiles.ts";
import { type ApiResponse, empty, json, jsonList } from "../server/response.ts";
import type { ApiRequest } from "../server/request.ts";
import { requestCredentials } from "../images/request.ts";
import type { Backend, Routes } from "../route.ts";
import { knowsApi52 } from "../server/versions.ts";
import { mutationRoute, versionOf } from "./request.ts";
import { changedSpec } from "./changed-spec.ts";
import { checkExternalVolumes } from "./external-volumes.ts";
import { networksById } from "./networks-by-id.ts";
import { withRequestedOrders, withUnsetOrders, withoutPlaceholder } from "./orders.ts";
import { imageVolumesOf, withImagePinned } from "./pinned.ts";
import { withAutoscaledCount } from "./replica-count.ts";
import { settledService, withoutPastUpdate } from "./progress.ts";

export const SERVICE_ROUTES: Routes = {
  "GET /services": (request, { control }) =>
    jsonList(control.listServices({ filters: request.query.filters() }, request), ({ services }) =>
      services.map((counted) => listedJson(counted, request)),
    ),
  "GET /services/{ref}": async (request, backend) => {
    const service = withoutPastUpdate(await settledService(request, backend));
    const { spec: cluster } = await backend.control.getCluster({}, request);
    const withDefaults = request.query.strictBoolean("insertDefaults");
    const shown = request.query.boolean("tsswarm-form")
      ? ownServiceJson(service)
      : withUnsetOrders(apiServiceJson(service, { withDefaults }), service.spec, request);
    return json(mergeJson(shown, effectiveSettingsJson(service, cluster)));
  },
  "POST /services/create": mutationRoute(create),
  "POST /services/{ref}/update": mutationRoute((request, backend) =>
    ["", "none"].includes(request.query.string("rollback")) ? update(request, backend) : rollBack(request, backend),
  ),
  "DELETE /services/{ref}": mutationRoute(async (request, { control }) => {
    await control.removeService({ ref: request.ref }, request);
    return empty(200);
  }),
};

function listedJson(counted: ServiceWithCounts, { query }: ApiRequest): Json {
  const { completedTasks, desiredTasks, runningTasks, service = Service.create() } = counted;
  const ServiceStatus = { RunningTasks: runningTasks, DesiredTasks: desiredTasks, CompletedTasks: completedTasks };
  return mergeJson(
    apiServiceJson(withoutPastUpdate(normalizeService(service)), { withDefaults: false }),
    query.boolean("status") ? { ServiceStatus } : {},
  );
}

async function create(request: ApiRequest, backend: Backend): Promise<ApiResponse> {
  const body = await request.json();
  checkOutputOnly(body);
  await checkExternalVolumes(body, { request, backend });
  const { spec: requested, warnings: ofImage } = await withImagePinned(readServiceSpec(body), { request, backend });
  const ignored = [...serviceWarnings(body), ...ofImage];
  const offered = offerRequestCredentials(requested, request);
  const spec = withDockerForm({ ...requested, name: requested.name || randomName(systemRandom) }, body);
  const imageVolumes = await imageVolumesOf(spec, { request, backend, isChanged: true });
  const { service, warnings } = await backend.control.createService(
    { spec, imageVolumes, logins: { logins: offered.logins } },
    request,
  );
  return json({ ID: service?.id, Warnings: listOrNull([...ignored, ...offered.warnings, ...warnings]) }, 201);
}

async function update(request: ApiRequest, backend: Backend): Promise<ApiResponse> {
  const { control } = backend;
  const version = versionOf(request);
  const body = withoutPlaceholder(await request.json(), request);
  const ignored = serviceWarnings(body);
  const requested = await withNetworkIds(readServiceSpec(body), request, backend);
  const before = normalizeService(await control.getService({ ref: request.ref }, request));
  const { id, spec: stored } = before;
  checkOutputOnly(body, stored);
  await checkExternalVolumes(body, { request, backend, before });
  const merged = changedSpec({ stored, requested, knowsSwap: knowsApi52(request) });
  const changed = withProfiles(merged, { stored, requested, version: request.version });
  const counted = withAutoscaledCount({ body, spec: changed }, stored);
  const ordered = withRequestedOrders(counted.spec, requested);
  const { spec, warnings: ofImage } = await withImagePinned(ordered, { request, backend, before });
  const isKept = imageWithDigest(spec.task.container) === imageWithDigest(stored.task.container);
  const offered = offerRequestCredentials(spec, request);
  const isChanged = !isKept || !isDeepStrictEqual(spec.task.container.mounts, stored.task.container.mounts);
  const imageVolumes = await imageVolumesOf(spec, { request, backend, isChanged });
  const { warnings } = await control.updateService(
    {
      id,
      version,
      spec: withDockerForm(spec, counted.body),
      knowsApparmor: true,
      imageVolumes,
      logins: { logins: offered.logins },
      imageResolved: true,
      knowsFiles: true,
      raisesVersion: true,
    },
    request,
  );
  return json({ Warnings: listOrNull([...ignored, ...ofImage, ...offered.warnings, ...warnings]) });
}

async function rollBack(request: ApiRequest, backend: Backend): Promise<ApiResponse> {
  const { control } = backend;
  if (request.query.string("rollback") !== "previous")
    throw invalid("unrecognized rollback option: it must be previous or none");
  const version = versionOf(request);
  const { previousSpec } = normalizeService(await control.getService({ ref: request.ref }, request));
  const imageVolumes = previousSpec && (await imageVolumesOf(previousSpec, { request, backend, isChanged: false }));
  const { warnings } = await control.updateService(
    { id: request.ref, version, spec: undefined, rollbackTo: 0, imageVolumes },
    request,
  );
  return json({ Warnings: listOrNull(warnings) });
}

/** Stacks refer to networks by name. Unknown names are left for the managers to reject. */
async function withNetworkIds(
  spec: NormalizedServiceSpec,
  request: ApiRequest,
  backend: Backend,
): Promise<NormalizedServiceSpec> {
  if (spec.task.networks.length === 0) return spec;
  const known = await networksById(request, backend);
  const ids = new Map(known.values().map((network) => [network.spec.name, network.id]));
  const networks = spec.task.networks.map((attachment) =>
    known.has(attachment.target)
      ? attachment
      : { ...attachment, target: ids.get(attachment.target) ?? attachment.target },
  );
  return { ...spec, task: { ...spec.task, networks } };
}

/** Handles `--with-registry-auth`: the managers store the credentials for the service. */
function offerRequestCredentials(
  spec: NormalizedServiceSpec,
  request: ApiRequest,
): { readonly logins: readonly RegistryLogin[]; readonly warnings: readonly WarningText[] } {
  const registry = registryOfImage(spec.task.container.image);
  const login = registry === undefined ? undefined : requestCredentials(registry, request);
  const logins = login === undefined ? [] : [login];
  return { logins, warnings: logins.flatMap((each) => expiryWarning(each) ?? []) };
}
