// The flags of `tsswarmd`.

import { isAbsolute } from "node:path";
import { Command, Option } from "commander";
import { checkInsecure, checkMirror } from "../../../agent/index.ts";
import { type StorageDriverName, parseStorageDriver } from "../../../native/index.ts";
import { invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { parseBytes } from "../../../proto/base/units.ts";
import type { LogLevel } from "../../../proto/base/log.ts";
import type { AddressPool, GenericResource, Ulimit } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { parseNodeResources } from "../../../proto/model/service/generic-resource.ts";
import { checkUlimit, parseUlimit } from "../../../proto/model/task/ulimit.ts";
import { parseStorageOptions } from "../../../proto/parse/storage-options.ts";
import {
  CONFIG_FILE_VARIABLE,
  DEFAULT_CONFIG_FILE,
  DEFAULT_STATE_DIR,
  DOCKERD_SOCKET_VARIABLE,
  HAPROXY_VARIABLE,
  readConfigFile,
} from "../../config-file.ts";
import { versionLine } from "../../version.ts";
import type { ListenAddr } from "../addresses/listen-addr.ts";
import { applyConfigFile } from "./config-flags.ts";
import { type DashboardOptions, addDashboardFlags, dashboardOptionsOf } from "../dashboard/options.ts";
import { type ApiOptions, addApiFlags, apiOptionsOf } from "../http/listeners/options.ts";
import { METRICS_PORT, parseMetricsAddr } from "../metrics/address.ts";
import { parseAddressPools, parseBip } from "./network-options.ts";

const CDI_SPEC_DIRS: readonly string[] = ["/etc/cdi", "/var/run/cdi"];
const PLUGIN_DIRS: readonly string[] = ["/run/docker/plugins", "/etc/docker/plugins", "/usr/lib/docker/plugins"];

export interface DaemonOptions {
  readonly stateDir: string;
  readonly runDir: string;
  /** Undefined to keep the node's driver, or to choose one for a new node. */
  readonly storageDriver: StorageDriverName | undefined;
  /** Apply to tasks, and to new containers that set none. */
  readonly defaultStorageOptions: Readonly<Record<string, string>>;
  /** Path of the local socket. */
  readonly socket: string;
  readonly api: ApiOptions;
  /** Undefined if metrics are disabled. */
  readonly metricsAddr: ListenAddr | undefined;
  /** Undefined if this node never serves the dashboard. */
  readonly dashboard: DashboardOptions | undefined;
  /** The ADDRESS[:PORT] at which other nodes reach this one. Empty to detect it. */
  readonly advertiseAddr: string;
  readonly listenAddr: string;
  /** False if `listenAddr` is the default. */
  readonly isListenAddrSet: boolean;
  /** The port for serving images to other nodes, or 0 to disable it. */
  readonly imagePort: number;
  /** False if the daemon may choose another port than `imagePort`. */
  readonly isImagePortSet: boolean;
  readonly ipForwardNoDrop: boolean;
  /** Its --strict blocked metadata services under 0.4.0, so its containers have no access to keep. */
  readonly blocksInheritedMetadata: boolean;
  /** The default bridge's address with its prefix length. Undefined to choose one. */
  readonly bip: string | undefined;
  /** The source of subnets for local networks. An address family without a pool uses the default ones. */
  readonly defaultAddressPools: readonly AddressPool[];
  readonly cgroupParent: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Resources declared by the operator. */
  readonly genericResources: readonly GenericResource[];
  /** Apply to every container unless its service overrides them. */
  readonly defaultUlimits: readonly Ulimit[];
  /** "default" or USER[:GROUP]. Undefined if containers get a user namespace only on request. */
  readonly usernsRemap: string | undefined;
  /** In rising order of precedence. */
  readonly cdiSpecDirs: readonly string[];
  /** In falling order of precedence. */
  readonly pluginDirs: readonly string[];
  /** Where `tsswarm migrate` reaches this host's dockerd. */
  readonly dockerdSocket: string;
  /** Undefined for the bundled HAProxy. */
  readonly haproxyPath: string | undefined;
  /** URLs with a trailing slash. */
  readonly registryMirrors: readonly string[];
  /** host[:port] or CIDR. */
  readonly insecureRegistries: readonly string[];
  /**
   * Image garbage collection starts at `fromPercent` disk usage and stops at `toPercent`. A `fromPercent` of 100
   * disables it.
   */
  readonly imageCleaning: { readonly fromPercent: number; readonly toPercent: number };
  /** Undefined to use a share of the disk. */
  readonly buildCacheBytes: number | undefined;
  readonly logLevel: LogLevel;
}

const RUN_DIR = "/run/tsswarm";
/** The parser and the default of a flag that may be repeated. */
const REPEATABLE: [(value: string, all: string[]) => string[], string[]] = [(value, all) => [...all, value], []];

/** Parses the arguments, without the program name. Throws CommanderError or InvalidArgument. */
export function parseDaemonOptions(argv: readonly string[]): DaemonOptions {
  return optionsOf(daemonCommand().parse(argv, { from: "user" }));
}

/** Like `parseDaemonOptions`, and also applies the configuration file. */
export function loadDaemonOptions(argv: readonly string[]): {
  readonly options: DaemonOptions;
  readonly validateOnly: boolean;
  /** The content of the configuration file. */
  readonly settings: object;
} {
  const command = daemonCommand().parse(argv, { from: "user" });
  const { configFile, validate = false } = command.opts<{ configFile: string; validate?: boolean }>();
  const file = readConfigFile(configFile);
  applyConfigFile(command, file);
  try {
    return { options: optionsOf(command), validateOnly: validate, settings: file.settings };
  } catch (error) {
    if (!isSwarmError(error) || Object.keys(file.settings).length === 0) throw error;
    throw invalid(`${error.message} (check the flags and ${file.path})`);
  }
}

export function daemonCommand(): Command {
  const command = new Command("tsswarmd")
    .description("The tsswarm daemon: runs a node's containers and, on a manager, manages the cluster")
    .version(versionLine("tsswarmd"), "-v, --version", "Print version information and quit")
    .addOption(
      new Option("--config-file <path>", "Daemon configuration file; empty for none")
        .env(CONFIG_FILE_VARIABLE)
        .default(DEFAULT_CONFIG_FILE),
    )
    .option("--validate", "Validate daemon configuration and exit")
    .option("--state-dir <directory>", "Root directory of persistent state", DEFAULT_STATE_DIR)
    .option(
      "--storage-driver <driver>",
      "Storage driver (overlay2, btrfs or vfs; default: the first that works on a new node)",
    )
    .option(
      "--storage-opt <option>",
      "Default size limit of containers' writable layers (such as size=10g)",
      ...REPEATABLE,
    )
    .option("--run-dir <directory>", "Directory for sockets (socket paths are limited to 107 bytes)", RUN_DIR)
    .option("--socket <path>", `Unix socket for the tsswarm CLI (default ${RUN_DIR}/tsswarmd.sock)`)
    .option("--listen-addr <address>", "Listen address for cluster traffic (ADDRESS[:PORT])", "0.0.0.0:2377")
    .option("--advertise-addr <address>", "Address advertised to other nodes (ADDRESS[:PORT] or INTERFACE)", "")
    .option(
      "--image-port <port>",
      `Port for serving images to other nodes, 0 to disable (default ${DEFAULTS.imagePort}, or ${DEFAULTS.imagePortBesideDocker} if dockerd is installed)`,
      parsePort,
    )
    .option(
      "--metrics-addr <address>",
      `Serve Prometheus metrics on this address (IP[:PORT], default port ${METRICS_PORT}; off unless set)`,
    )
    .addOption(
      new Option("--haproxy <path>", "HAProxy binary that serves routes (default: the bundled one)").env(
        HAPROXY_VARIABLE,
      ),
    )
    .addOption(
      new Option("--dockerd-socket <path>", "Unix socket of this host's dockerd, for tsswarm migrate")
        .env(DOCKERD_SOCKET_VARIABLE)
        .default("/run/docker.sock"),
    )
    .option("--ip-forward-no-drop", "Do not drop traffic between the host's networks when enabling IP forwarding")
    .option("--bip <address>", "IPv4 address and prefix length of the default bridge (such as 192.168.200.1/24)")
    .option(
      "--default-address-pool <pool>",
      "Address pool for local networks (such as base=10.40.0.0/16,size=24)",
      ...REPEATABLE,
    )
    .option("--cgroup-parent <path>", "Set parent cgroup for all containers", "/tsswarm")
    .option("--userns-remap <user>", 'Run containers in a user namespace by default ("default" or USER[:GROUP])')
    .option("--label <label>", "Set an engine label on this node (key=value)", ...REPEATABLE)
    .option(
      "--node-generic-resource <resource>",
      "Advertise a resource that tasks can reserve (a count such as gpu=4, a name, or a CDI device such as gpu=nvidia.com/gpu=0)",
      ...REPEATABLE,
    )
    .option(
      "--cdi-spec-dir <directory>",
      `Directory of CDI specifications (default ${CDI_SPEC_DIRS.join(" and ")})`,
      ...REPEATABLE,
    )
    .option(
      "--plugin-dir <directory>",
      `Directory of volume plugin sockets and .spec files (default ${PLUGIN_DIRS.join(", ")})`,
      ...REPEATABLE,
    )
    .option(
      "--default-ulimit <ulimit>",
      "Default ulimit for containers (NAME=SOFT[:HARD]; nofile defaults to 1024 and the daemon's hard limit)",
      ...REPEATABLE,
    )
    .option(
      "--registry-mirror <url>",
      "Preferred registry mirror for docker.io (such as https://mirror.example:5000)",
      ...REPEATABLE,
    )
    .option(
      "--image-gc-high-threshold <percent>",
      "Disk usage at which image garbage collection starts (100 to disable)",
      "85",
    )
    .option("--image-gc-low-threshold <percent>", "Disk usage at which image garbage collection stops", "80")
    .option(
      "--build-cache-size <bytes>",
      "Maximum size of the build cache (such as 20g; default 10% of the disk)",
      parseBytes,
    )
    .option(
      "--insecure-registry <registry>",
      "Allow plain HTTP or an unverified certificate for a registry (HOST[:PORT] or CIDR)",
      ...REPEATABLE,
    )
    // Its checks always apply, and only blocksInheritedMetadata reads it. A daemon whose settings name it must still start.
    .addOption(new Option("--strict <checks>").argParser(REPEATABLE[0]).default([]).hideHelp())
    .addOption(
      new Option("--log-level <level>", "Set the logging level")
        .choices(["debug", "info", "warn", "error"])
        .default("info"),
    )
    .exitOverride();
  return addDashboardFlags(addApiFlags(command));
}

function optionsOf(command: Command): DaemonOptions {
  const given = command.opts<{
    stateDir: string;
    runDir: string;
    socket?: string;
    storageDriver?: string;
    storageOpt: readonly string[];
    listenAddr: string;
    advertiseAddr: string;
    imagePort?: number;
    ipForwardNoDrop?: boolean;
    strict: readonly string[];
    metricsAddr?: string;
    haproxy?: string;
    dockerdSocket: string;
    bip?: string;
    defaultAddressPool: readonly string[];
    cgroupParent: string;
    usernsRemap?: string;
    cdiSpecDir: string[];
    pluginDir: string[];
    label: readonly string[];
    nodeGenericResource: readonly string[];
    defaultUlimit: readonly string[];
    registryMirror: readonly string[];
    insecureRegistry: readonly string[];
    imageGcHighThreshold: string;
    imageGcLowThreshold: string;
    buildCacheSize?: number;
    logLevel: LogLevel;
  }>();
  const { stateDir, runDir, listenAddr, advertiseAddr, cgroupParent, logLevel, imagePort = DEFAULTS.imagePort } = given;
  const socket = given.socket ?? `${runDir}/tsswarmd.sock`;
  const cdiSpecDirs = given.cdiSpecDir.length > 0 ? given.cdiSpecDir : CDI_SPEC_DIRS;
  const pluginDirs = given.pluginDir.length > 0 ? given.pluginDir : PLUGIN_DIRS;
  const haproxyPath = given.haproxy === "" ? undefined : given.haproxy;
  for (const [flag, path] of [
    ...Object.entries({
      "--state-dir": stateDir,
      "--run-dir": runDir,
      "--socket": socket,
      "--cgroup-parent": cgroupParent,
      "--dockerd-socket": given.dockerdSocket,
    }),
    ...(haproxyPath === undefined ? [] : [["--haproxy", haproxyPath] as const]),
    ...cdiSpecDirs.map((dir) => ["--cdi-spec-dir", dir] as const),
    ...pluginDirs.map((dir) => ["--plugin-dir", dir] as const),
  ]) {
    if (!isAbsolute(path)) throw invalid(`${flag} ${path} must be an absolute path`);
  }
  const labels = pairsOf("--label", given.label);
  const genericResources = parseNodeResources(given.nodeGenericResource);
  const addresses = { listenAddr, advertiseAddr, imagePort, metricsAddr: parseMetricsAddr(given.metricsAddr ?? "") };
  const defaultUlimits = ulimitsOf(given.defaultUlimit);
  const registries = {
    registryMirrors: given.registryMirror.map(checkMirror),
    insecureRegistries: given.insecureRegistry.map(checkInsecure),
    buildCacheBytes: given.buildCacheSize,
    imageCleaning: parseGcThresholds(given.imageGcHighThreshold, given.imageGcLowThreshold),
  };
  const containers = { cgroupParent, labels, genericResources, defaultUlimits, cdiSpecDirs, pluginDirs };
  return {
    stateDir,
    runDir,
    socket,
    storageDriver: parseStorageDriver(given.storageDriver ?? process.env["TSSWARM_TEST_STORAGE_DRIVER"] ?? ""),
    defaultStorageOptions: storageOptionsOf(given.storageOpt),
    api: apiOptionsOf(command, socket),
    dashboard: dashboardOptionsOf(command),
    ...addresses,
    isListenAddrSet: command.getOptionValueSource("listenAddr") !== "default",
    isImagePortSet: given.imagePort !== undefined,
    haproxyPath,
    dockerdSocket: given.dockerdSocket,
    ipForwardNoDrop: given.ipForwardNoDrop === true,
    blocksInheritedMetadata: given.strict
      .join()
      .split(",")
      .some((check) => ["all", "link-local"].includes(check.trim())),
    bip: given.bip === undefined ? undefined : parseBip(given.bip),
    defaultAddressPools: parseAddressPools(given.defaultAddressPool),
    ...containers,
    usernsRemap: given.usernsRemap === "" ? undefined : given.usernsRemap,
    ...registries,
    logLevel,
  };
}

function parsePort(text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : NaN;
  if (port <= 65_535) return port;
  throw invalid(`invalid --image-port "${text}": it must be a port, or 0 to disable`);
}

function parseGcThresholds(high: string, low: string): DaemonOptions["imageCleaning"] {
  const fromPercent = Number(high);
  // Capped, so that lowering only the high threshold works.
  const toPercent = Math.min(Number(low), fromPercent);
  if ([high, low].every((text) => /^[0-9]{1,3}$/.test(text)) && Number(low) <= 100 && fromPercent <= 100) {
    return { fromPercent, toPercent };
  }
  throw invalid(
    "--image-gc-high-threshold and --image-gc-low-threshold must be integers from 0 to 100, such as 85 and 80",
  );
}

/** If a name is repeated, the last value wins, as in Docker. */
function ulimitsOf(texts: readonly string[]): readonly Ulimit[] {
  const limits = texts.map(parseUlimit);
  limits.forEach(checkUlimit);
  return [...new Map(limits.map((limit) => [limit.name, limit])).values()];
}

/** dockerd calls the option overlay2.size. */
function storageOptionsOf(texts: readonly string[]): Record<string, string> {
  const options = pairsOf(
    "--storage-opt",
    texts.map((text) => text.replace(/^overlay2\.size=/i, "size=")),
  );
  return parseStorageOptions(options) === 0 ? {} : options;
}

function pairsOf(flag: string, texts: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    texts.map((text) => {
      const at = text.indexOf("=");
      if (at <= 0) throw invalid(`invalid ${flag} "${text}": it must be KEY=VALUE`);
      return [text.slice(0, at), text.slice(at + 1)];
    }),
  );
}
