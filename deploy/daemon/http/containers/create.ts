// POST /containers/create: resolves the request against this node's images and networks, and passes it to the engine.

import { type AgentComponents, type DockerHost, whyLiteral } from "../../../../agent/index.ts";
import { SwarmError, hasReason, invalid, isSwarmError, notFound, rewrap } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { type ContainerConfig, NetworkPlace, type PublishedPort } from "../../../../proto/gen/containers.ts";
import type { ContainerSpec } from "../../../../proto/gen/specs.ts";
import { normalizeArchitecture } from "../../../../proto/model/image/architecture.ts";
import {
  DOCKER_PATHS_LABEL,
  labelWarnings,
  mappedWarning,
  withMappedBinds,
} from "../../../../proto/model/volume/docker-paths.ts";
import { portKey } from "../../../docker/json/container/port-bindings.ts";
import { type CreateRequest, readCreateRequest } from "../../../docker/json/container/read-create.ts";
import { HOST_GATEWAY, exposedPorts, linkOf, publishedAt } from "../../../docker/json/container/read-network.ts";
import { readArguments } from "../../../docker/json/container/read-process.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import { json } from "../server/response.ts";
import type { ApiRequest } from "../server/request.ts";
import type { CheckedRoute, RouteResponse } from "../route.ts";
import { checkNotElsewhere } from "./absent-volumes.ts";
import { behindFirewall } from "./firewall.ts";
import { checkProtectedPaths } from "./protected-paths.ts";

/** Clients treat 404 as a missing image and try to pull it, so any other missing object is a bad request. */
export const create: CheckedRoute<"POST /containers/create"> = (request, { components }) =>
  createContainer(request, components).catch((error: unknown) => {
    const isOtherObject = isSwarmError(error) && hasReason(error, "no-such-network", "no-such-container");
    throw isOtherObject ? rewrap(error, error.message, "InvalidArgument") : error;
  });

async function createContainer(
  request: ApiRequest,
  components: AgentComponents,
): Promise<RouteResponse<"POST /containers/create">> {
  const { query, signal } = request;
  const body = await request.json();
  const creation = readCreateRequest(body);
  const { container, options } = creation.config;
  const host = body.object("HostConfig");
  const warnings = [...creation.warnings, ...checkProtectedPaths(host, options)];
  await checkPlatform(components, { image: container.image, platform: query.string("platform") });
  const network = await networkOf(creation, components, signal);
  if (network.ports.length < creation.config.ports.length)
    warnings.push(
      asWarning(
        "container-ports-discarded",
        `Published ports are discarded when using ${network.networkMode} network mode`,
      ),
    );
  const { ports, closed } = behindFirewall(network.ports, container.labels, components);
  warnings.push(...closed);
  const hosts = await withGateway(container.hosts, components);
  warnings.push(...mountWarnings(container));
  const ipc = options.ipc || (request.version < 40 ? "shareable" : "");
  await checkNotElsewhere(components, container.mounts, signal);
  const args = await argumentsOf(body, container, components);
  const config = {
    ...creation.config,
    ...network,
    ports,
    container: { ...container, args, hosts },
    options: { ...options, ipc },
  };
  const { volumesFrom } = creation.requested;
  const { id } = await components.engine.create({ name: query.string("name"), config, volumesFrom }, signal);
  return json({ Id: id, Warnings: warnings }, 201);
}

/** NotFound makes clients pull the image for that platform. */
async function checkPlatform(
  { images }: AgentComponents,
  requested: { image: string; platform: string },
): Promise<void> {
  if (requested.platform === "") return;
  const { os, architecture } = await images.inspect(requested.image);
  const wanted = requested.platform.toLowerCase().split("/", 2).map(normalizeArchitecture);
  if (wanted.every((part) => part === os || part === architecture)) return;
  throw notFound(
    `image with reference ${requested.image} was found but its platform (${os}/${architecture}) does not match the specified platform (${requested.platform})`,
  );
}

async function networkOf(
  creation: CreateRequest,
  components: AgentComponents,
  signal: AbortSignal,
): Promise<Pick<ContainerConfig, "networkMode" | "places" | "ports">> {
  const { requested, config, mac } = creation;
  if (config.networkMode.startsWith("container:")) {
    if (requested.links.length > 0) throw linkConflict("container type network");
    if (config.ports.length === 0 && !requested.publishAll)
      return { networkMode: config.networkMode, places: [], ports: [] };
    throw invalid("conflicting options: port publishing and the container type network mode");
  }
  const networks = components.localNetworks;
  const { id, name } = await networks.resolve(config.networkMode, signal);
  const named = await networks.check(config.places, signal);
  const given = named.find((attachment) => attachment.network === id) ?? NetworkPlace.create({ network: id });
  if (name === "host" && requested.links.length > 0) throw linkConflict("host type networking");
  const links = requested.links.map(linkOf).map((link) => (name === "bridge" ? resolveLink(link, components) : link));
  const first = {
    ...given,
    mac: given.mac || mac,
    links: [...new Set([...given.links, ...links])],
  };
  return {
    networkMode: ["bridge", "host", "none"].includes(name) ? name : id,
    places: await networks.check([first, ...named.filter((attachment) => attachment !== given)], signal),
    ports: name === "host" || name === "none" ? [] : await portsOf(creation, components),
  };
}

function linkConflict(what: string): SwarmError {
  return invalid(`conflicting options: ${what} can't be used with links. This would result in undefined behavior`);
}

/** A link on the default bridge needs an existing container, and may refer to it by ID. */
function resolveLink(link: string, { engine }: AgentComponents): string {
  const [ref = "", alias = ""] = link.split(":");
  try {
    return `${engine.find(ref).view().name}:${alias}`;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw new SwarmError("InvalidArgument", `could not get container for ${ref}: ${error.message}`, { cause: error });
  }
}

async function portsOf(
  { requested, config }: CreateRequest,
  { images }: AgentComponents,
): Promise<readonly PublishedPort[]> {
  if (!requested.publishAll) return config.ports;
  const image = await images.resolve(config.container.image);
  const bound = new Set(config.ports.map(portKey));
  const exposed = exposedPorts([...requested.exposed, ...Object.keys(image.config.config.ExposedPorts ?? {})]);
  return [...config.ports, ...exposed.filter((key) => !bound.has(key)).map((key) => publishedAt(key, 0))];
}

/** An empty Entrypoint clears the image's entrypoint. Unlike [""], it keeps the image's command. */
async function argumentsOf(
  body: Fields,
  { args, image }: ContainerSpec,
  { images }: AgentComponents,
): Promise<readonly string[]> {
  if (args.length > 0 || !body.has("Entrypoint") || readArguments(body, "Entrypoint").length > 0) return args;
  return (await images.resolve(image)).config.config.Cmd ?? [];
}

async function withGateway(hosts: readonly string[], components: AgentComponents): Promise<readonly string[]> {
  const isGateway = (line: string): boolean => line.startsWith(HOST_GATEWAY);
  if (!hosts.some(isGateway)) return hosts;
  const address = await components.localNetworks.hostGateway();
  return hosts.map((line) => (isGateway(line) ? line.replace(HOST_GATEWAY, address) : line));
}

/** Says whose data a new container's binds of Docker's data directory will show. */
export function mountWarnings(container: ContainerSpec, host?: DockerHost): WarningText[] {
  const mapped = withMappedBinds(container).filter(({ bindMapped }) => bindMapped);
  const isChosen = container.labels[DOCKER_PATHS_LABEL] === "mapped";
  const ofBinds = mapped.flatMap((mount) => whyLiteral(mount, host) ?? (isChosen ? [] : mappedWarning(mount)));
  return [...labelWarnings(container.labels), ...ofBinds];
}
