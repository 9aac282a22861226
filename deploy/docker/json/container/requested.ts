// The parts of a create request that the container's configuration lacks or stores in another form. They are saved in
// the configuration's description, so that the output of `inspect` can recreate the container.

import type { ContainerConfig } from "../../../../proto/gen/containers.ts";
import { logConfigOf } from "../../../../proto/model/task/log-driver.ts";
import { Fields } from "../fields.ts";
import type { Json } from "../value.ts";
import { mountJson, requestedMountJson } from "../mount.ts";
import { readConsoleSize } from "./read-process.ts";
import { type VerbatimValues, readVerbatim } from "./verbatim.ts";

export interface RequestedConfig {
  readonly attach: { readonly AttachStdin: boolean; readonly AttachStdout: boolean; readonly AttachStderr: boolean };
  readonly exposed: readonly string[];
  readonly volumes: readonly string[];
  readonly size: ReturnType<typeof readConsoleSize>;
  /** The name as the client gave it. Empty for a task container. */
  readonly networkMode: string;
  readonly binds: readonly string[];
  readonly mounts: readonly Json[];
  readonly tmpfs: Readonly<Record<string, string>>;
  readonly volumesFrom: readonly string[];
  readonly volumeDriver: string;
  readonly publishAll: boolean;
  /** The number of ports in the configuration that were requested explicitly. The rest come from `publishAll`. */
  readonly bindings: number;
  readonly extraHosts: readonly string[];
  readonly links: readonly string[];
  readonly securityOptions: readonly string[];
  readonly logOptions: Readonly<Record<string, string>>;
  readonly idFile: string;
  /** Absent for task containers, and for containers that release 0.2.0 created. */
  readonly verbatim?: VerbatimValues | undefined;
}

export function readRequestedConfig(
  body: Fields,
  network: Pick<RequestedConfig, "networkMode" | "bindings">,
): RequestedConfig {
  const host = body.object("HostConfig");
  return {
    ...network,
    attach: {
      AttachStdin: body.boolean("AttachStdin"),
      AttachStdout: body.boolean("AttachStdout"),
      AttachStderr: body.boolean("AttachStderr"),
    },
    exposed: Object.keys(body.object("ExposedPorts").json),
    volumes: Object.keys(body.object("Volumes").json),
    size: readConsoleSize(host),
    binds: host.strings("Binds"),
    mounts: host.objects("Mounts").map(requestedMountJson),
    tmpfs: host.stringMap("Tmpfs"),
    volumesFrom: host.strings("VolumesFrom"),
    volumeDriver: host.string("VolumeDriver"),
    publishAll: host.boolean("PublishAllPorts"),
    extraHosts: host.strings("ExtraHosts"),
    links: host.strings("Links"),
    securityOptions: host.strings("SecurityOpt"),
    logOptions: host.object("LogConfig").stringMap("Config"),
    idFile: host.string("ContainerIDFile"),
    verbatim: readVerbatim(body),
  };
}

const EMPTY = { ...readRequestedConfig(Fields.of({}), { networkMode: "", bindings: Infinity }), verbatim: undefined };

/** For a container that no client created, derives an equivalent request from its configuration. */
export function requestedConfigOf({ description, container }: ContainerConfig): RequestedConfig {
  if (description !== "") return { ...EMPTY, ...(JSON.parse(description) as Partial<RequestedConfig>) };
  const { mounts = [], hosts = [], noNewPrivileges = false, apparmor = "" } = container ?? {};
  const logOptions = container === undefined ? {} : logConfigOf(container).options;
  const extraHosts = hosts.map((line) => line.replace(/^(\S+)\s+(.*)$/, "$2:$1"));
  const securityOptions = [
    ...(apparmor === "" ? [] : [`apparmor=${apparmor}`]),
    ...(noNewPrivileges ? ["no-new-privileges"] : []),
  ];
  return { ...EMPTY, mounts: mounts.map(mountJson), extraHosts, logOptions, securityOptions };
}

/** The description after an update. Docker shows a lifted limit differently from one that was never set. */
export function updatedDescription(config: ContainerConfig, update: Fields): string {
  const { verbatim, ...requested } = requestedConfigOf(config);
  if (verbatim === undefined) return config.description;
  const lifted = {
    ...(update.has("PidsLimit") && { PidsLimit: update.integer("PidsLimit") < 0 ? -1 : 0 }),
    ...(update.integer("CpuQuota") < 0 && { CpuQuota: -1 }),
  };
  return JSON.stringify({ ...requested, verbatim: { ...verbatim, host: { ...verbatim.host, ...lifted } } });
}
