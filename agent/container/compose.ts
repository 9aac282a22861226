// Readies a container's folder: writes its hosts, resolv.conf and hostname files, sees that what it binds is there, and says
// as an OCI document how it is to run.

import { chmod, mkdir, readFile, readlink, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type RuntimeSpec, defaultInitPath } from "../../native/index.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import { type Mount, Mount_Type, type Ulimit } from "../../proto/gen/specs.ts";
import { defaultUlimits } from "./default-ulimits.ts";
import { etcFiles, isReachable, parseResolvConf } from "./etc-files.ts";
import { groupIds } from "./image-groups.ts";
import { machineDevices } from "./machine-devices.ts";
import { machineMasks } from "./masked-paths.ts";
import { type NodeNames, withNodeNames } from "./node-names.ts";
import type { ComposeRequest } from "./parts.ts";
import type { ContainerRequest, Neighbour } from "./request.ts";
import { ETC_FILES, runtimeSpec } from "./spec.ts";

export interface ComposeOptions {
  /** In order of preference; the usual two when absent. */
  readonly resolvConfPaths?: readonly string[];
  /** Of this machine; "/etc/hosts" when absent. */
  readonly hostsPath?: string;
  /** What the operator gives every container; more follows from this machine (default-ulimits.ts). */
  readonly defaultUlimits?: readonly Ulimit[];
  /** The init of containers that ask for one; beside the shim when absent. */
  readonly initPath?: string;
  /** Absent: such names stay as they are. */
  readonly names?: NodeNames;
}

/** The DNS server of containers on networks of the cluster, as with Docker. */
const NAME_SERVER = "127.0.0.11";
/** The second is where systemd-resolved lists the real servers when the first names only its stub on the loopback. */
const RESOLV_CONF_PATHS: readonly string[] = ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"];
const FILE_BYTES_MAX = 65_536;

/** The function that readies containers; it throws InvalidArgument for what the user must mend. */
export function createCompose(options: ComposeOptions): (request: ComposeRequest) => Promise<RuntimeSpec> {
  return async (written) => {
    const named =
      options.names === undefined ? written.request.spec : await withNodeNames(written.request, options.names);
    const asked = { ...written, request: { ...written.request, spec: named } };
    const { image, cgroupParent, dir } = asked;
    // In the network of another container it has that one's name and files.
    const neighbour = asked.request.joins?.network;
    const onHostNetwork = asked.onHostNetwork || (await hasMachines(neighbour, "net"));
    const theirs = neighbour === undefined ? "" : await readBounded(join(neighbour.dir, "hostname"));
    const hostname = theirs.trim() || asked.hostname;
    const request = await withMachineIpc(await withGroupIds(asked));
    const container = request.spec;
    // Before anything is written: what the task asks may be impossible.
    const ulimits = await defaultUlimits(options.defaultUlimits ?? []);
    const machine = {
      defaultUlimits: ulimits,
      maskedPaths: await machineMasks(),
      devices: await machineDevices(request.options),
    };
    const spec = runtimeSpec({ request, image, cgroupParent, hostname, dir, onHostNetwork, ...machine });
    for (const mount of container.mounts) await checkSource(mount);
    if (neighbour === undefined) await writeEtcFiles(asked, options);
    const env = withVariables(spec.process.env, request.variables);
    const composed = { ...spec, process: { ...spec.process, env } };
    return container.init ? withInit(composed, options.initPath ?? defaultInitPath()) : composed;
  };
}

/** In place: a container that runs sees the new text. */
async function writeEtcFiles(asked: ComposeRequest, options: ComposeOptions): Promise<void> {
  const { addresses, dir, hasNames, hostname, onHostNetwork, request } = asked;
  const { hosts, dnsServers, dnsSearch, dnsOptions } = request.spec;
  const resolvConfPaths = options.resolvConfPaths ?? RESOLV_CONF_PATHS;
  const machineFiles = onHostNetwork
    ? {
        machineHosts: await readBounded(options.hostsPath ?? "/etc/hosts"),
        machineResolvConf: await readBounded(resolvConfPaths[0] ?? ""),
      }
    : { machineResolvConf: await readResolvConf(resolvConfPaths) };
  const nameServer = hasNames ? NAME_SERVER : undefined;
  const files = etcFiles({
    hostname,
    domainName: request.options.domainName,
    addresses,
    hosts,
    dnsServers,
    dnsSearch,
    dnsOptions,
    nameServer,
    ...machineFiles,
  });
  const content = [files.hosts, files.resolvConf, files.hostname];
  for (const [index, [, name]] of ETC_FILES.entries()) {
    await writeFile(join(dir, name), content[index] ?? "");
    // For whichever user the program runs as, whatever the daemon's umask.
    await chmod(join(dir, name), 0o644);
  }
}

/** Whether another container's namespace is the machine's, where no sysctl is to be set. That it has ended, the shim will say. */
async function hasMachines(other: Neighbour | undefined, kind: "net" | "ipc"): Promise<boolean> {
  if (other === undefined) return false;
  return (
    (await readlink(`/proc/${other.pid}/ns/${kind}`).catch(() => "")) === (await readlink(`/proc/self/ns/${kind}`))
  );
}

async function withMachineIpc(request: ContainerRequest): Promise<ContainerRequest> {
  return (await hasMachines(request.joins?.ipc, "ipc"))
    ? { ...request, options: { ...request.options, ipc: "host" } }
    : request;
}

async function withGroupIds({ request, image }: ComposeRequest): Promise<ContainerRequest> {
  const { spec } = request;
  const groups = await groupIds(spec.groups, { ref: spec.image, layers: image.layers });
  return { ...request, spec: { ...spec, groups } };
}

/** `env` (KEY=VALUE each) with those of the variables that it does not set. */
function withVariables(env: readonly string[], variables: ContainerRequest["variables"]): readonly string[] {
  const set = new Set(env.map((entry) => entry.split("=", 1)[0]));
  const added = Object.entries(variables).filter(([name]) => !set.has(name));
  return [...env, ...added.map(([name, value]) => `${name}=${value}`)];
}

/** Where a container finds its init: in /dev, which is its own, so that nothing of the image is covered. */
const INIT = "/dev/init";

/** The init as process 1, with the program's words behind it. Read-only, so that no container can change it for the others. */
function withInit(spec: RuntimeSpec, source: string): RuntimeSpec {
  const mount = { destination: INIT, type: "bind", source, options: ["bind", "ro", "nosuid", "nodev"] };
  const process = { ...spec.process, args: [INIT, "--", ...spec.process.args] };
  return { ...spec, process, mounts: [...spec.mounts, mount] };
}

/** Sees that what a mount binds is there. */
export async function checkSource({ type, source, bindCreateSrc }: Mount): Promise<void> {
  if (type !== Mount_Type.BIND) return;
  try {
    await stat(source);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT")
      throw new SwarmError("FailedPrecondition", `bind source ${source} cannot be read: ${errorText(error)}`);
    if (!bindCreateSrc)
      throw new SwarmError(
        "InvalidArgument",
        `invalid mount config for type "bind": bind source path does not exist: ${source}; make it on every node, or set bind-create-src`,
      );
    await mkdir(source, { recursive: true });
  }
}

/** The servers that this machine itself asks, its loopback's included. */
export async function machineServers(): Promise<readonly string[]> {
  return parseResolvConf(await readBounded("/etc/resolv.conf")).servers;
}

/** The first file that names a server containers can reach; else what the first one has. */
async function readResolvConf(paths: readonly string[]): Promise<string> {
  const texts = await Promise.all(paths.map(readBounded));
  return texts.find((text) => parseResolvConf(text).servers.some(isReachable)) ?? texts[0] ?? "";
}

async function readBounded(path: string): Promise<string> {
  try {
    return (await readFile(path, "utf8")).slice(0, FILE_BYTES_MAX);
  } catch (error) {
    // A machine without a resolver of its own.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "";
    throw error;
  }
}
