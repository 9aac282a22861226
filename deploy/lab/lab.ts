// Defines a lab: its name, its nodes and their paths. The lab's JSON file is written before anything is created, so
// that `lab down` can clean up even if `lab up` was killed.

import { existsSync } from "node:fs";
import { mkdir, readFile, readdir } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../proto/base/disk.ts";
import { writeAtomic } from "../../proto/base/durable.ts";
import { invalid, notFound } from "../../proto/base/errors.ts";
import { parseNodeResources } from "../../proto/model/service/generic-resource.ts";
import { type Topology, layoutOf } from "./topology.ts";

export interface LabNode {
  /** m1, m2, ... for managers and w1, w2, ... for workers. */
  readonly name: string;
  readonly role: "manager" | "worker";
  /** The IPv4 address that other nodes use for it. */
  readonly address: string;
}

export interface Lab {
  readonly name: string;
  readonly nodes: readonly LabNode[];
  readonly createdAtMs: number;
  /** A node is down after three missed heartbeats. Defaults to the cluster's default. */
  readonly heartbeatPeriodMs?: number;
  /** Generic resources such as "gpu=4", by node name. */
  readonly genericResources?: Readonly<Record<string, readonly string[]>>;
  /** Replaces the host's CDI directories on every node. */
  readonly cdiSpecDir?: string;
  /** If set, every daemon serves metrics. */
  readonly metrics?: true;
  /** Defaults to true, as for any new cluster. */
  readonly encryptDataPath?: boolean;
  /** Further flags for daemons, by node name. */
  readonly daemonFlags?: Readonly<Record<string, readonly string[]>>;
  /** Defaults to flat. */
  readonly topology?: Topology;
  /** The delay in each direction of every site's uplink. */
  readonly delayMs?: number;
}

/** The subnet of the router and, in a flat lab, of all nodes. Registries in it need no TLS certificate. */
export const LAB_NETWORK = "10.77.0.0/24";

const STATE_ROOT = "/var/lib/tsswarm-lab";
const RUN_ROOT = "/run/tsswarm-lab";
const NAME = /^[a-z][a-z0-9-]{0,15}$/;
export const NODES_MAX = 100;
/** More managers would only slow down writes. */
export const MANAGERS_MAX = 9;
const DELAY_MS_MAX = 1_000;

/** A node's paths and kernel object names. Names are short, because interface names are limited to 15 characters. */
export interface LabNodePaths {
  readonly stateDir: string;
  readonly runDir: string;
  readonly socket: string;
  readonly log: string;
  readonly pidFile: string;
  readonly netns: string;
  readonly cgroupParent: string;
}

export function labDir(lab: string): string {
  return join(STATE_ROOT, lab);
}

export function runDir(lab: string): string {
  return join(RUN_ROOT, lab);
}

export function switchNamespace(lab: string): string {
  return `tsl-${lab}`;
}

export function siteNamespace(lab: string, site: string): string {
  return `tsl-${lab}.${site}`;
}

export function cgroupRoot(lab: string): string {
  return `/tsswarm-lab-${lab}`;
}

export function labNodePaths(lab: string, node: string): LabNodePaths {
  const dir = join(labDir(lab), node);
  const run = join(runDir(lab), node);
  return {
    stateDir: join(dir, "state"),
    runDir: run,
    socket: join(run, "tsswarmd.sock"),
    log: join(dir, "tsswarmd.log"),
    pidFile: join(dir, "tsswarmd.pid"),
    netns: `tsl-${lab}-${node}`,
    cgroupParent: `${cgroupRoot(lab)}/${node}`,
  };
}

/** Describes a new lab without creating it. Throws InvalidArgument for a bad name or count. */
export function planLab(options: {
  readonly name: string;
  readonly managers: number;
  readonly workers: number;
  readonly nowMs: number;
  readonly heartbeatPeriodMs?: number | undefined;
  /** "gpu=4" for every node, "w1:gpu=4" for one. */
  readonly genericResources?: readonly string[] | undefined;
  readonly cdiSpecDir?: string | undefined;
  readonly metrics?: boolean | undefined;
  readonly encryptDataPath?: boolean | undefined;
  readonly topology?: Topology | undefined;
  readonly delayMs?: number | undefined;
}): Lab {
  const { name, managers, workers, heartbeatPeriodMs, genericResources = [], topology = "flat", delayMs = 0 } = options;
  if (!NAME.test(name)) {
    throw invalid(
      `invalid lab name "${name}": must be 1 to 16 lowercase letters, digits or dashes, starting with a letter`,
    );
  }
  if (managers < 1) throw invalid("a lab needs at least one manager");
  if (managers > MANAGERS_MAX) throw invalid(`a lab can have at most ${MANAGERS_MAX} managers, got ${managers}`);
  if (managers + workers > NODES_MAX)
    throw invalid(`a lab can have at most ${NODES_MAX} nodes, got ${managers + workers}`);
  if (delayMs !== 0 && topology !== "sites")
    throw invalid("--delay applies to the links between sites; add --topology sites");
  if (delayMs < 0 || delayMs > DELAY_MS_MAX)
    throw invalid(`--delay must be between 0 and ${DELAY_MS_MAX} ms, got ${delayMs} ms`);
  const nodes = [
    ...Array.from({ length: managers }, (_, index) => ({ name: `m${index + 1}`, role: "manager" as const })),
    ...Array.from({ length: workers }, (_, index) => ({ name: `w${index + 1}`, role: "worker" as const })),
  ];
  return {
    name,
    createdAtMs: options.nowMs,
    ...(heartbeatPeriodMs === undefined ? {} : { heartbeatPeriodMs }),
    ...(genericResources.length === 0 ? {} : { genericResources: resourcesByNode(nodes, genericResources) }),
    ...(options.cdiSpecDir === undefined ? {} : { cdiSpecDir: options.cdiSpecDir }),
    ...(options.metrics === true ? { metrics: true } : {}),
    ...(options.encryptDataPath === false ? { encryptDataPath: false } : {}),
    ...(topology === "flat" ? {} : { topology }),
    ...(delayMs === 0 ? {} : { delayMs }),
    nodes: nodes.map((node, index) => ({ ...node, address: layoutOf({ topology }).address(index, node.name) })),
  };
}

function resourcesByNode(
  nodes: readonly { readonly name: string }[],
  given: readonly string[],
): Readonly<Record<string, readonly string[]>> {
  const parts = given.map((text) => {
    const [, node, resource] = /^(?:([a-z0-9-]+):)?([^:]+=.+)$/.exec(text) ?? [];
    if (resource === undefined || (node !== undefined && !nodes.some(({ name }) => name === node)))
      throw invalid(
        `invalid --node-generic-resource "${text}": expected [NODE:]KIND=VALUE, where NODE is one of ${nodes.map(({ name }) => name).join(", ")}`,
      );
    parseNodeResources([resource]);
    return { node, resource };
  });
  return Object.fromEntries(
    nodes.map(({ name }) => [
      name,
      parts.filter(({ node }) => node === undefined || node === name).map(({ resource }) => resource),
    ]),
  );
}

export async function saveLab(lab: Lab): Promise<void> {
  await mkdir(labDir(lab.name), { recursive: true, mode: 0o700 });
  const file = join(labDir(lab.name), "lab.json");
  await writeAtomic(file, `${JSON.stringify(lab, null, 2)}\n`, { sync: false, mode: 0o666 });
}

/** Throws NotFound if the lab does not exist. */
export async function readLab(name: string): Promise<Lab> {
  const lab = await findLab(name);
  if (lab === undefined) {
    throw notFound(`lab "${name}" not found; create it with 'tsswarm lab up', or see 'tsswarm lab ls'`);
  }
  return lab;
}

/** Another command may remove a lab at any time, and the parent directory with the last one. */
export async function listLabs(): Promise<readonly Lab[]> {
  const names = (await readdir(STATE_ROOT).catch(unlessMissing)) ?? [];
  return (await Promise.all(names.sort().map(findLab))).filter((lab) => lab !== undefined);
}

async function findLab(name: string): Promise<Lab | undefined> {
  const file = join(labDir(name), "lab.json");
  const text = existsSync(file) ? await readFile(file, "utf8").catch(unlessMissing) : undefined;
  return text === undefined ? undefined : (JSON.parse(text) as Lab);
}

/** Throws NotFound with a list of the lab's nodes. */
export function nodeOf(lab: Lab, name: string): LabNode {
  const node = lab.nodes.find((each) => each.name === name);
  if (node === undefined) {
    throw notFound(
      `lab "${lab.name}" has no node "${name}"; its nodes are ${lab.nodes.map((each) => each.name).join(", ")}`,
    );
  }
  return node;
}
