// Converts the body of POST /containers/create to the engine's configuration. The route adds anything that needs the
// host, such as network IDs and the image's ports.

import { invalid } from "../../../../proto/base/errors.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import { type ContainerConfig, MachineOptions, RestartRule } from "../../../../proto/gen/containers.ts";
import { ContainerSpec, Resources } from "../../../../proto/gen/specs.ts";
import { containerLogConfig } from "../../../../proto/model/task/log-warnings.ts";
import type { Fields } from "../fields.ts";
import { type RequestedConfig, readRequestedConfig } from "./requested.ts";
import { readIsolation, readSecurity } from "./read-isolation.ts";
import { type UpdatableConfig, withLimits } from "./read-limits.ts";
import { readMounts } from "./read-mounts.ts";
import { readHostName, readNames, readAttachment, readPorts } from "./read-network.ts";
import { readProcess } from "./read-process.ts";
import { checkUnsupported } from "./unsupported.ts";
import { allowMetadataIn } from "../../../../proto/model/network/metadata.ts";

export interface CreateRequest {
  /** Its `places` hold only the attachments from EndpointsConfig. */
  readonly config: ContainerConfig & UpdatableConfig & { readonly container: ContainerSpec };
  readonly requested: RequestedConfig;
  /** The MAC address on the network of NetworkMode. Old clients send it at the top level. */
  readonly mac: string;
  readonly warnings: readonly WarningText[];
}

const NETWORKS_MAX = 256;

export function readCreateRequest(body: Fields): CreateRequest {
  const host = body.object("HostConfig");
  const warnings = checkUnsupported(host);
  const network = readNetworks(body);
  const requested = readRequestedConfig(body, { networkMode: network.networkMode, bindings: network.ports.length });
  const config = {
    ...readContainer(body),
    ...network,
    limits: Resources.create(),
    restart: RestartRule.create(),
    autoRemove: host.boolean("AutoRemove"),
    description: JSON.stringify(requested),
  };
  warnings.push(...readLogConfig(host).ignored.map(({ warning }) => warning));
  return { config: withLimits(config, host), requested, mac: body.string("MacAddress"), warnings };
}

function readContainer(body: Fields): Pick<CreateRequest["config"], "container" | "options"> {
  const host = body.object("HostConfig");
  const image = body.string("Image");
  if (image === "") throw invalid("Image is required");
  const { mounts, tmpfsOptions } = readMounts(body);
  const { apparmor, seccomp, noNewPrivileges } = readSecurity(host);
  const container = {
    ...ContainerSpec.create(),
    ...readProcess(body),
    ...readNames(body),
    ...readLogConfig(host).config,
    image,
    mounts,
    noNewPrivileges,
    apparmor,
    labels: body.stringMap("Labels"),
    allowMetadata: allowMetadataIn(body.stringMap("Labels")),
    readOnly: host.boolean("ReadonlyRootfs"),
    sysctls: host.stringMap("Sysctls"),
  };
  const options = {
    ...MachineOptions.create(),
    ...readIsolation(host),
    seccomp,
    tmpfsOptions,
    openStdin: body.boolean("OpenStdin"),
    stdinOnce: body.boolean("StdinOnce"),
    domainName: readHostName(body, "Domainname"),
  };
  return { container, options };
}

function readNetworks(body: Fields): Pick<ContainerConfig, "networkMode" | "places" | "ports"> {
  if (body.boolean("NetworkDisabled")) return { networkMode: "none", places: [], ports: [] };
  const [host, networking] = [body.object("HostConfig"), body.object("NetworkingConfig")];
  const named = (name: string): string => (name === "" || name === "default" ? "bridge" : name);
  const attachments = networking
    .objectEntries("EndpointsConfig")
    .map(([name, given]) => readAttachment(named(name), given));
  if (attachments.length > NETWORKS_MAX)
    throw networking.invalid("EndpointsConfig", `more than ${NETWORKS_MAX} networks`);
  const mode = host.string("NetworkMode");
  // A request with networks but no NetworkMode gets only those networks.
  const networkMode = named(mode) === mode ? mode : (attachments[0]?.network ?? "bridge");
  return { networkMode, places: attachments, ports: readPorts(host) };
}

function readLogConfig(host: Fields): ReturnType<typeof containerLogConfig> {
  const log = host.object("LogConfig");
  return containerLogConfig({ logDriver: log.string("Type"), logOptions: log.stringMap("Config") });
}
