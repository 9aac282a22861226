// Converts a container's JSON from the form that the tsswarm CLI prints to the form that dockerd returns.

import { posix } from "node:path";
import { type ContainerEndpoint, type ContainerView, legacyLinks } from "../../../../agent/index.ts";
import { listOrNull } from "../../../docker/json/container/host-config.ts";
import { cleanTarget } from "../../../docker/json/container/read-mounts.ts";
import { linkOf } from "../../../docker/json/container/read-network.ts";
import type { RequestedConfig } from "../../../docker/json/container/requested.ts";
import { HOST_LISTS, isEmpty } from "../../../docker/json/container/verbatim.ts";
import { type JsonObject, type Json, compact } from "../../../docker/json/value.ts";

export interface DescribedContainer {
  readonly view: ContainerView;
  readonly requested: RequestedConfig;
}

interface Summary {
  readonly HostConfig: JsonObject;
  readonly NetworkSettings: { readonly Networks: JsonObject };
  readonly Mounts: readonly JsonObject[];
}

interface Details extends Summary {
  readonly Config: JsonObject;
  readonly LogPath?: Json;
}

/** Docker's list leaves these out of each endpoint. */
const UNLISTED = { Links: null, Aliases: null, DriverOpts: null, DNSNames: null };

export function dockerDetails<T extends Details>(details: T, container: DescribedContainer): T {
  const isDisabled = isNetworkDisabled(container);
  const hasSandbox = !isDisabled && !container.view.config.networkMode.startsWith("container:");
  return {
    ...details,
    ...(container.view.state.startedAtMs === 0 && { LogPath: "" }),
    Config: dockerConfig(details.Config, container),
    HostConfig: dockerHostConfig(details.HostConfig, container),
    Mounts: dockerMounts(details.Mounts, container),
    NetworkSettings: {
      ...details.NetworkSettings,
      ...(!hasSandbox && { SandboxID: "", SandboxKey: "" }),
      Networks: dockerEndpoints(details, container, {}),
    },
  };
}

export function dockerSummary<T extends Summary>(summary: T, container: DescribedContainer): T {
  return {
    ...summary,
    HostConfig: {
      ...summary.HostConfig,
      ...compact({
        NetworkMode: container.requested.verbatim?.host["NetworkMode"],
        Annotations: container.view.config.options.annotations,
      }),
    },
    Mounts: dockerMounts(summary.Mounts, container),
    NetworkSettings: { Networks: dockerEndpoints(summary, container, UNLISTED) },
  };
}

/** Such a container runs on the network `none`, whatever its request names. In Docker it has no network at all. */
function isNetworkDisabled({ requested }: DescribedContainer): boolean {
  return requested.verbatim?.config["NetworkDisabled"] === true;
}

function dockerConfig(config: JsonObject, { requested, view }: DescribedContainer): JsonObject {
  const { container, places: attachments } = view.config;
  const { ExposedPorts: _published, ...others } = config;
  const exposed = [...Object.keys(view.imageConfig.ExposedPorts ?? {}), ...requested.exposed];
  return {
    ...withVerbatim(others, requested.verbatim?.config),
    WorkingDir: container.dir && posix.resolve("/", container.dir),
    ...compact({
      ExposedPorts:
        view.owner === "task" ? config["ExposedPorts"] : Object.fromEntries(exposed.map((key) => [key, {}])),
      MacAddress: attachments[0]?.mac,
    }),
  };
}

function dockerHostConfig(host: JsonObject, { requested, view }: DescribedContainer): JsonObject {
  const links = requested.links.length === 0 ? [] : legacyLinks(view);
  const linked = { ...host, Links: listOrNull(links.map(({ name, target }) => `/${target}:/${name}`)) };
  if (requested.verbatim === undefined) return linked;
  const verbatim = requested.verbatim.host;
  const unset = [...HOST_LISTS, "PortBindings"].filter((key) => isEmpty(host[key]));
  return {
    ...withVerbatim({ ...linked, ...Object.fromEntries(unset.map((key) => [key, null])) }, verbatim),
    ...compact({
      NetworkMode: verbatim["NetworkMode"],
      Runtime: verbatim["Runtime"],
      PortBindings: { ...(verbatim["PortBindings"] as JsonObject), ...(host["PortBindings"] as JsonObject) },
      SecurityOpt: securityOptions({ requested, view }),
    }),
  };
}

/** Docker turns SELinux labeling off for a container that is privileged or shares the host's processes or IPC. */
function securityOptions({ requested, view }: DescribedContainer): readonly string[] {
  const { ipc, pid, privileged } = view.config.options;
  const given = requested.securityOptions;
  const isUnlabeled = privileged || ipc === "host" || pid === "host";
  return isUnlabeled && !given.some((option) => option.startsWith("label=")) ? [...given, "label=disable"] : given;
}

/** A volume of Binds or Mounts has the mode "z" by default. */
function dockerMounts(mounts: readonly JsonObject[], { requested }: DescribedContainer): readonly JsonObject[] {
  const targets = [
    ...requested.binds.map((text) => text.split(":")[1] ?? text),
    ...requested.mounts.map((mount) => (mount as { readonly Target: string }).Target),
  ];
  const explicit = new Set<Json | undefined>(targets.map(cleanTarget));
  return mounts.map((mount) =>
    mount["Type"] === "volume" && explicit.has(mount["Destination"]) ? { ...mount, Mode: mount["Mode"] || "z" } : mount,
  );
}

function dockerEndpoints({ NetworkSettings }: Summary, container: DescribedContainer, fixed: JsonObject): JsonObject {
  const networks = container.view.networks.filter(({ name }) => name !== "none" || !isNetworkDisabled(container));
  const entries = networks.map((network) => {
    const endpoint = dockerEndpoint(NetworkSettings.Networks[network.name] as JsonObject, network, container);
    return [network.name, { ...endpoint, ...fixed }] as const;
  });
  return Object.fromEntries(entries);
}

function dockerEndpoint(
  endpoint: JsonObject,
  { mac, name, networkId, place: attachment }: ContainerEndpoint,
  { requested, view }: DescribedContainer,
): JsonObject {
  const { [name]: byName, [networkId]: byId } = requested.verbatim?.endpoints ?? {};
  const { Links: links = null, ...verbatim } = byName ?? byId ?? {};
  const isAsSent = String(((links ?? []) as readonly string[]).map(linkOf)) === String(attachment.links);
  const isInHostConfig = name === "bridge" && requested.links.length > 0;
  return {
    ...withVerbatim(endpoint, verbatim),
    ...((isAsSent || isInHostConfig) && { Links: links }),
    MacAddress: mac || attachment.mac,
    // Docker resolves the network when the container first starts.
    NetworkID: view.state.startedAtMs === 0 ? "" : networkId,
  };
}

/** Fills only empty fields, because an update or a reconnection may have set the others since. */
function withVerbatim(json: JsonObject, verbatim: JsonObject = {}): JsonObject {
  return { ...json, ...Object.fromEntries(Object.entries(verbatim).filter(([key]) => isEmpty(json[key]))) };
}
