// The flags of `tsswarmd`.

import { isAbsolute } from "node:path";
import { Command, Option } from "commander";
import { checkInsecure, checkMirror } from "../../agent/index.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { parseBytes } from "../../proto/base/units.ts";
import type { LogLevel } from "../../proto/base/log.ts";
import type { GenericResource, Ulimit } from "../../proto/gen/specs.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import { parseNodeResources } from "../../proto/model/generic-resource.ts";
import { checkUlimit, parseUlimit } from "../../proto/model/ulimit.ts";
import { versionLine } from "../version.ts";
import { type ApiOptions, addApiFlags, apiOptionsOf } from "./api/options.ts";
import { METRICS_PORT, type MetricsAddr, parseMetricsAddr } from "./metrics/address.ts";

export interface DaemonOptions {
  readonly stateDir: string;
  readonly runDir: string;
  /** Path of the local socket. */
  readonly socket: string;
  readonly api: ApiOptions;
  /** Undefined: none are served. */
  readonly metricsAddr: MetricsAddr | undefined;
  /** ADDRESS[:PORT] others reach this node at; empty: to be chosen. */
  readonly advertiseAddr: string;
  readonly listenAddr: string;
  /** Where other nodes get images from this one; 0: nowhere. */
  readonly imagePort: number;
  readonly cgroupParent: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Resources that only the operator knows. */
  readonly genericResources: readonly GenericResource[];
  /** Of every container's processes, where its service says nothing. */
  readonly defaultUlimits: readonly Ulimit[];
  /** URLs, each with a slash at its end. */
  readonly registryMirrors: readonly string[];
  /** host[:port] or CIDR. */
  readonly insecureRegistries: readonly string[];
  /** How full the disk of the images may become before some go, and how full it is then; in percent. From 100: none goes. */
  readonly imageCleaning: { readonly fromPercent: number; readonly toPercent: number };
  /** Undefined: a share of the disk. */
  readonly buildCacheBytes: number | undefined;
  readonly logLevel: LogLevel;
}

const RUN_DIR = "/run/tsswarm";

/** Reads a command line (without the program's name). Throws CommanderError or InvalidArgument. */
export function parseDaemonOptions(argv: readonly string[]): DaemonOptions {
  const command = new Command("tsswarmd")
    .description("The daemon of a tsswarm node: runs its containers and, on managers, the cluster")
    .version(versionLine("tsswarmd"), "-v, --version", "Print version information and quit")
    .option("--state-dir <folder>", "Where state is kept", "/var/lib/tsswarm")
    .option("--run-dir <folder>", "Where sockets live (short: their paths have at most 107 bytes)", RUN_DIR)
    .option("--socket <path>", `Socket for the command (default ${RUN_DIR}/tsswarmd.sock)`)
    .option("--listen-addr <address>", "Address for the other nodes (ADDRESS[:PORT])", "0.0.0.0:2377")
    .option("--advertise-addr <address>", "Address the other nodes reach this one at (ADDRESS[:PORT] or INTERFACE)", "")
    .option(
      "--image-port <port>",
      `Port where other nodes get images from this one, 0 for none (default ${DEFAULTS.imagePort})`,
      parsePort,
    )
    .option("--metrics-addr <address>", `Address to serve metrics on (IP[:PORT], port ${METRICS_PORT}; default none)`)
    .option("--cgroup-parent <path>", "Parent of the containers' cgroups", "/tsswarm")
    .option(
      "--label <label>",
      "Engine label of this node (key=value)",
      (value: string, all: string[]) => [...all, value],
      [],
    )
    .option(
      "--node-generic-resource <resource>",
      "Resource that tasks can reserve (gpu=4, or single ones by name: gpu=UUID1)",
      (value: string, all: string[]) => [...all, value],
      [],
    )
    .option(
      "--default-ulimit <ulimit>",
      "Default ulimit for containers (NAME=SOFT[:HARD]; nofile is 1024 and this daemon's hard limit unless given)",
      (value: string, all: string[]) => [...all, value],
      [],
    )
    .option(
      "--registry-mirror <url>",
      "Preferred registry mirror of docker.io (https://mirror.example:5000)",
      (value: string, all: string[]) => [...all, value],
      [],
    )
    .option(
      "--image-gc-high-threshold <percent>",
      "Disk use from which on images that nothing needs are removed (100: never)",
      "85",
    )
    .option("--image-gc-low-threshold <percent>", "Disk use down to which they are removed", "80")
    .option(
      "--build-cache-size <bytes>",
      "Most that the build cache keeps (20g; default a tenth of the disk)",
      parseBytes,
    )
    .option(
      "--insecure-registry <registry>",
      "Registry that may have a bad certificate or none (HOST[:PORT] or CIDR)",
      (value: string, all: string[]) => [...all, value],
      [],
    )
    .addOption(
      new Option("--log-level <level>", "What is logged").choices(["debug", "info", "warn", "error"]).default("info"),
    )
    .exitOverride();
  addApiFlags(command).parse(argv, { from: "user" });
  const given = command.opts<{
    stateDir: string;
    runDir: string;
    socket?: string;
    listenAddr: string;
    advertiseAddr: string;
    imagePort?: number;
    metricsAddr?: string;
    cgroupParent: string;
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
  for (const [flag, path] of Object.entries({
    "--state-dir": stateDir,
    "--run-dir": runDir,
    "--socket": socket,
    "--cgroup-parent": cgroupParent,
  })) {
    if (!isAbsolute(path)) throw new SwarmError("InvalidArgument", `${flag} ${path} must be an absolute path`);
  }
  const labels = labelsOf(given.label);
  const genericResources = parseNodeResources(given.nodeGenericResource);
  const addresses = { listenAddr, advertiseAddr, imagePort, metricsAddr: parseMetricsAddr(given.metricsAddr ?? "") };
  const defaultUlimits = ulimitsOf(given.defaultUlimit);
  const registries = {
    registryMirrors: given.registryMirror.map(checkMirror),
    insecureRegistries: given.insecureRegistry.map(checkInsecure),
    buildCacheBytes: given.buildCacheSize,
    imageCleaning: cleaningOf(given.imageGcHighThreshold, given.imageGcLowThreshold),
  };
  const containers = { cgroupParent, labels, genericResources, defaultUlimits };
  return {
    stateDir,
    runDir,
    socket,
    api: apiOptionsOf(command, socket),
    ...addresses,
    ...containers,
    ...registries,
    logLevel,
  };
}

function parsePort(text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : NaN;
  if (port <= 65_535) return port;
  throw new SwarmError("InvalidArgument", `invalid --image-port "${text}": it must be a port, or 0 for none`);
}

function cleaningOf(high: string, low: string): DaemonOptions["imageCleaning"] {
  const fromPercent = Number(high);
  // Who only lowers the first need not think of the second.
  const toPercent = Math.min(Number(low), fromPercent);
  if ([high, low].every((text) => /^[0-9]{1,3}$/.test(text)) && Number(low) <= 100 && fromPercent <= 100) {
    return { fromPercent, toPercent };
  }
  throw new SwarmError(
    "InvalidArgument",
    "--image-gc-high-threshold and --image-gc-low-threshold are whole numbers from 0 to 100, such as 85 and 80",
  );
}

/** A later one of a name wins, as Docker has it. */
function ulimitsOf(texts: readonly string[]): readonly Ulimit[] {
  const limits = texts.map(parseUlimit);
  limits.forEach(checkUlimit);
  return [...new Map(limits.map((limit) => [limit.name, limit])).values()];
}

function labelsOf(texts: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    texts.map((text) => {
      const at = text.indexOf("=");
      if (at <= 0) throw new SwarmError("InvalidArgument", `invalid --label "${text}": it must be KEY=VALUE`);
      return [text.slice(0, at), text.slice(at + 1)];
    }),
  );
}
