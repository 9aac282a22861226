// Prepares a container's directory: writes hosts, resolv.conf and hostname, checks bind sources, and builds the OCI
// runtime spec.

import { chmod, mkdir, readlink, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type RuntimeSpec, defaultInitPath } from "../../native/index.ts";
import { errorText, hasErrno, invalid, preconditionError } from "../../proto/base/errors.ts";
import { type Mount, Mount_Type, type Ulimit } from "../../proto/gen/specs.ts";
import type { ContainerProfiles } from "./apparmor.ts";
import { cdiDevices, withCdiEdits } from "./cdi/apply.ts";
import { requestedEdits } from "./cdi/requests.ts";
import { defaultUlimits } from "./spec/default-ulimits.ts";
import { etcFiles, isReachable, parseResolvConf } from "./etc-files.ts";
import { readBounded } from "./host-files.ts";
import { groupIds } from "./spec/image-groups.ts";
import { hostDevices } from "./spec/host-devices.ts";
import { withDefaultPids } from "./spec/limits.ts";
import { hostMaskedPaths } from "./spec/masked-paths.ts";
import { type NodeNames, withNodeNames } from "./node-names.ts";
import type { PrepareRequest } from "./deps.ts";
import type { ContainerRequest, JoinedContainer } from "./request.ts";
import { ETC_FILES, runtimeSpec } from "./spec/spec.ts";

export interface PrepareOptions {
  /** In order of preference. Defaults to RESOLV_CONF_PATHS. */
  readonly resolvConfPaths?: readonly string[];
  /** The host's hosts file. Defaults to "/etc/hosts". */
  readonly hostsPath?: string;
  /** The operator's defaults for all containers. default-ulimits.ts adds host-dependent ones. */
  readonly defaultUlimits?: readonly Ulimit[];
  /** The directories of CDI specifications, in rising order of precedence. */
  readonly cdiSpecDirs?: readonly string[];
  /** If absent, node-specific names are not resolved. */
  readonly names?: NodeNames;
  /** If absent, containers get no AppArmor profile. */
  readonly apparmor?: ContainerProfiles;
}

/** The embedded DNS server for containers on cluster networks, at the same address as Docker's. */
const NAME_SERVER = "127.0.0.11";
/** systemd-resolved lists the real servers in the second file when the first has only its loopback stub. */
const RESOLV_CONF_PATHS: readonly string[] = ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"];

/**
 * Returns the function that prepares a container. That function throws InvalidArgument for errors that the user must
 * fix.
 */
export function createPreparer(options: PrepareOptions): (request: PrepareRequest) => Promise<RuntimeSpec> {
  return async (written) => {
    const named =
      options.names === undefined ? written.request.spec : await withNodeNames(written.request, options.names);
    const input = { ...written, request: { ...written.request, spec: named } };
    const { image, cgroupParent, dir } = input;
    // A container that joins another container's network uses that container's hostname and /etc files.
    const neighbour = input.request.joins?.network;
    const onHostNetwork = input.onHostNetwork || (await usesHostNamespace(neighbour, "net"));
    const theirs = neighbour === undefined ? "" : await readBounded(join(neighbour.dir, "hostname"));
    const hostname = theirs.trim() || input.hostname;
    const request = await withHostIpc(await withGroupIds(input));
    const container = request.spec;
    // Build the spec before writing anything, because the request may be invalid.
    const ulimits = await defaultUlimits(options.defaultUlimits ?? []);
    const edits = await requestedEdits(request.options.deviceRequests, options.cdiSpecDirs ?? []);
    const user = container.user || (image.config.config?.User ?? "");
    const machine = {
      defaultUlimits: ulimits,
      maskedPaths: await hostMaskedPaths(),
      devices: [...(await hostDevices(request.options)), ...(await cdiDevices(edits, user))],
    };
    const spec = runtimeSpec({ request, image, cgroupParent, hostname, dir, onHostNetwork, ...machine });
    for (const mount of container.mounts) await checkBindSource(mount);
    if (neighbour === undefined) await writeEtcFiles(input, options);
    const env = withVariables(spec.process.env, request.variables);
    const linux = { ...spec.linux, resources: withDefaultPids(spec.linux.resources ?? {}, request.limits) };
    const apparmorProfile = await options.apparmor?.select({ ...container, privileged: request.options.privileged });
    const process = { ...spec.process, env, ...(apparmorProfile !== undefined && { apparmorProfile }) };
    const composed = withCdiEdits({ ...spec, linux, process }, edits);
    return container.init ? withInit(composed, defaultInitPath()) : composed;
  };
}

/** Writes in place, so that a running container sees the new content. */
async function writeEtcFiles(input: PrepareRequest, options: PrepareOptions): Promise<void> {
  const { addresses, dir, hasNames, hostname, onHostNetwork, request } = input;
  const { hosts, dnsServers, dnsSearch, dnsOptions } = request.spec;
  const resolvConfPaths = options.resolvConfPaths ?? RESOLV_CONF_PATHS;
  const hostFiles = onHostNetwork
    ? {
        hostHostsFile: await readBounded(options.hostsPath ?? "/etc/hosts"),
        hostResolvConf: await readBounded(resolvConfPaths[0] ?? ""),
      }
    : { hostResolvConf: await readResolvConf(resolvConfPaths) };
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
    ...hostFiles,
  });
  const content = [files.hosts, files.resolvConf, files.hostname];
  for (const [index, [, name]] of ETC_FILES.entries()) {
    await writeFile(join(dir, name), content[index] ?? "");
    // Must be readable by any container user, regardless of the daemon's umask.
    await chmod(join(dir, name), 0o644);
  }
}

/**
 * Whether another container uses the host's namespace, in which no sysctl may be set. If that container has exited, the
 * shim reports it.
 */
async function usesHostNamespace(other: JoinedContainer | undefined, kind: "net" | "ipc"): Promise<boolean> {
  if (other === undefined) return false;
  return (
    (await readlink(`/proc/${other.pid}/ns/${kind}`).catch(() => "")) === (await readlink(`/proc/self/ns/${kind}`))
  );
}

async function withHostIpc(request: ContainerRequest): Promise<ContainerRequest> {
  return (await usesHostNamespace(request.joins?.ipc, "ipc"))
    ? { ...request, options: { ...request.options, ipc: "host" } }
    : request;
}

async function withGroupIds({ request, image }: PrepareRequest): Promise<ContainerRequest> {
  const { spec } = request;
  const groups = await groupIds(spec.groups, { ref: spec.image, layers: image.layers });
  return { ...request, spec: { ...spec, groups } };
}

/** Adds to `env` (KEY=VALUE entries) the variables that it does not already set. */
function withVariables(env: readonly string[], variables: ContainerRequest["variables"]): readonly string[] {
  const set = new Set(env.map((entry) => entry.split("=", 1)[0]));
  const added = Object.entries(variables).filter(([name]) => !set.has(name));
  return [...env, ...added.map(([name, value]) => `${name}=${value}`)];
}

/** The init is mounted under the container's own /dev, so that it hides nothing in the image. */
const INIT = "/dev/init";

/**
 * Runs the init as PID 1 with the command as its arguments. The mount is read-only, so that one container cannot modify
 * it for others.
 */
function withInit(spec: RuntimeSpec, source: string): RuntimeSpec {
  const mount = { destination: INIT, type: "bind", source, options: ["bind", "ro", "nosuid", "nodev"] };
  const process = { ...spec.process, args: [INIT, "--", ...spec.process.args] };
  return { ...spec, process, mounts: [...spec.mounts, mount] };
}

/** Checks that a bind source exists, and creates it if requested. */
export async function checkBindSource({ type, source, bindCreateSrc }: Mount): Promise<void> {
  if (type !== Mount_Type.BIND) return;
  try {
    await stat(source);
  } catch (error) {
    if (!hasErrno(error, "ENOENT")) throw preconditionError(`cannot read bind source ${source}: ${errorText(error)}`);
    if (!bindCreateSrc)
      throw invalid(
        `invalid mount config for type "bind": bind source path does not exist: ${source}; create it on every node, or set bind-create-src`,
      );
    await mkdir(source, { recursive: true });
  }
}

/** Returns the first file that lists a server reachable from containers, or else the first file. */
async function readResolvConf(paths: readonly string[]): Promise<string> {
  const texts = await Promise.all(paths.map(readBounded));
  return texts.find((text) => parseResolvConf(text).servers.some(isReachable)) ?? texts[0] ?? "";
}
