// GET /containers/{ref}/json: a container's details in Docker's JSON.

import { join } from "node:path";
import { type AgentComponents, type ContainerView, MASKED_PATHS, READ_ONLY_PATHS } from "../../../../agent/index.ts";
import { overlayDirs } from "../../../../native/index.ts";
import { unlessCode } from "../../../../proto/base/errors.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import { isPrivateCopy } from "../../../../proto/model/image/project-files.ts";
import { type RequestedConfig, requestedConfigOf } from "../../../docker/json/container/requested.ts";
import { hostConfigJson, listOrNull } from "../../../docker/json/container/host-config.ts";
import { cleanTarget } from "../../../docker/json/container/read-mounts.ts";
import { healthcheckJson } from "../../../docker/json/health.ts";
import { mountTypeName } from "../../../docker/json/mount.ts";
import type { ContainerDetails, ContainerSummary } from "../../../docker/json/responses.ts";
import { apiSpecJson } from "../../../docker/json/swarm/api-spec.ts";
import { valueAt } from "../../../docker/json/swarm/json-paths.ts";
import { type JsonObject, type Json, compact, isoTime } from "../../../docker/json/value.ts";
import { json } from "../server/response.ts";
import type { Backend, CheckedRoute } from "../route.ts";
import { dockerDetails } from "./docker-form.ts";
import { exposedOf, networkModeOf, networkSettingsJson } from "./network-json.ts";
import { stateJson } from "./state-json.ts";
import { detailsForVersion } from "./versions.ts";

/** Only the tsswarm CLI sends `tsswarm-form`. */
export const inspect: CheckedRoute<"GET /containers/{ref}/json"> = async (request, { components, manager }) => {
  const { query, ref, signal } = request;
  const view = components.engine.find(ref).view();
  const { container, options } = view.config;
  const requested = requestedConfigOf(view.config);
  const [path = "", ...args] = [...container.command, ...container.args];
  const paths = (usual: readonly string[]): Json => (options.privileged ? null : options.unmasked ? [] : usual);
  const details = {
    Id: view.id,
    Created: isoTime(view.createdAtMs),
    Path: path,
    Args: args,
    State: stateJson(view.state),
    Image: view.imageId,
    Name: `/${view.name}`,
    RestartCount: view.state.restarts,
    Platform: "linux",
    MountLabel: "",
    ProcessLabel: "",
    AppArmorProfile: await components.apparmor.describe(
      { ...container, privileged: options.privileged },
      view.state.pid,
    ),
    ExecIDs: listOrNull(view.execIds),
    HostConfig: {
      NetworkMode: networkModeOf(view, requested),
      ...hostConfigJson(view.config, requested),
      MaskedPaths: paths(MASKED_PATHS),
      ReadonlyPaths: paths(READ_ONLY_PATHS),
    },
    ...filesJson(view, components),
    Mounts: mountsJson(view, requested),
    Config: configJson(view, requested),
    NetworkSettings: networkSettingsJson(view, requested),
    ...(query.boolean("size") ? await sizesOf(view, components, signal) : {}),
  };
  if (query.boolean("tsswarm-form")) return json(details);
  const HostConfig = { ...details.HostConfig, ...(hasInitOff(view, manager) && { Init: false }) };
  return json(detailsForVersion(dockerDetails({ ...details, HostConfig }, { view, requested }), view, request));
};

/** A task does not record whether Init was false or absent. Its service does, and managers have a copy of that. */
function hasInitOff({ config: { container }, owner }: ContainerView, manager: Backend["manager"]): boolean {
  if (owner !== "task" || container.init) return false;
  const spec = manager()?.serviceSpec(container.labels["com.docker.swarm.service.id"] ?? "");
  return spec !== undefined && valueAt(apiSpecJson(spec), ["TaskTemplate", "ContainerSpec", "Init"]) === false;
}

function filesJson({ dir, id, logPath, state }: ContainerView, { storage }: AgentComponents): JsonObject {
  const { upperDir, workDir } = overlayDirs(dir);
  const overlay = { ID: id, UpperDir: upperDir, WorkDir: workDir };
  const written = (name: string): string => (state.startedAtMs === 0 ? "" : join(dir, name));
  return {
    ResolvConfPath: written("resolv.conf"),
    HostnamePath: written("hostname"),
    HostsPath: written("hosts"),
    LogPath: state.startedAtMs === 0 ? "" : logPath,
    Driver: storage.name,
    GraphDriver: { Name: storage.name, Data: storage.trees === undefined ? overlay : null },
  };
}

export function configJson(view: ContainerView, requested: RequestedConfig): JsonObject & ContainerDetails["Config"] {
  const { container, options } = view.config;
  const setOf = (keys: readonly string[]): Json => Object.fromEntries(keys.map((key) => [key, {}]));
  const volumes = [...Object.keys(view.imageConfig.Volumes ?? {}), ...requested.volumes];
  const check = {
    ...view.imageConfig.Healthcheck,
    ...(healthcheckJson(container.healthcheck) as JsonObject | undefined),
  };
  const optional = {
    ExposedPorts: setOf(exposedOf(view, requested)),
    Healthcheck: check as Json,
    StopSignal: container.stopSignal,
  };
  return {
    Hostname: container.hostname,
    Domainname: options.domainName,
    User: container.user,
    ...requested.attach,
    Tty: container.tty,
    OpenStdin: options.openStdin,
    StdinOnce: options.stdinOnce,
    Env: listOrNull(container.env),
    Cmd: listOrNull(container.args),
    Image: container.image,
    Volumes: volumes.length === 0 ? null : setOf(volumes),
    WorkingDir: container.dir,
    Entrypoint: listOrNull(container.command),
    OnBuild: null,
    Labels: container.labels,
    ...compact(optional),
    ...(container.stopGraceMs === undefined ? {} : { StopTimeout: Math.ceil(container.stopGraceMs / 1_000) }),
  };
}

/** Excludes the mounts of HostConfig.Tmpfs. */
export function mountsJson(
  { mounts }: ContainerView,
  requested: RequestedConfig,
): readonly (JsonObject & ContainerSummary["Mounts"][number])[] {
  const binds = requested.binds.map((text) => text.split(":"));
  const modes = new Map(binds.map(([source = "", target = source, mode = ""]) => [cleanTarget(target), mode]));
  const hidden = new Set(Object.keys(requested.tmpfs).map(cleanTarget));
  return mounts
    .filter(({ mount }) => !hidden.has(mount.target))
    .map(({ driver = "local", mount, path }) => ({
      ...(mount.type === Mount_Type.VOLUME
        ? { Type: "volume", Name: mount.source, Driver: driver }
        : { Type: mountTypeName(mount.type) }),
      ...(mount.type === Mount_Type.IMAGE ? { Name: mount.source, Source: "" } : { Source: path }),
      Destination: mount.target,
      Mode: modes.get(mount.target) ?? "",
      RW: mount.type === Mount_Type.IMAGE ? isPrivateCopy(mount) : !mount.readOnly,
      Propagation:
        mount.type === Mount_Type.BIND || mount.type === Mount_Type.IMAGE ? mount.bindPropagation || "rprivate" : "",
    }));
}

/** The size of the writable layer, without and with the image. */
export async function sizesOf(
  view: ContainerView,
  { files, images }: AgentComponents,
  signal: AbortSignal,
): Promise<{ readonly SizeRw: number; readonly SizeRootFs: number }> {
  const written = await files.writtenBytes(view, signal);
  const image = await images.inspect(view.imageId).catch(unlessCode("NotFound"));
  return { SizeRw: written, SizeRootFs: written + (image?.sizeBytes ?? 0) };
}
