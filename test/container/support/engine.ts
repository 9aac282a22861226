// An engine on a test bed, with the real runtime and volumes, one image and no network.

import { join } from "node:path";
import { text } from "node:stream/consumers";
import {
  ContainerEngine,
  type EngineContainer,
  type EngineOptions,
  EventBus,
  type ExecConfig,
  LocalVolumes,
  createPreparer,
} from "../../../agent/index.ts";
import type { ContainerImage } from "../../../agent/container/deps.ts";
import type { ContainerLogs } from "../../../agent/container/logs/logs.ts";
import { SizeLimits, defaultShimPath, openContainerRuntime } from "../../../native/index.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";
import { ContainerConfig } from "../../../proto/gen/containers.ts";
import { storage as defaultStorage } from "../../support/storage-driver.ts";
import { noNetwork } from "./executor.ts";
import { openLogs } from "../../support/agent/container-logs.ts";
import type { TestBed } from "./tiny-root.ts";

export const NEVER: AbortSignal = new AbortController().signal;

const network: EngineOptions["network"] = {
  ...noNetwork,
  resolve: (name) => Promise.resolve({ id: name, name, driver: "bridge" }),
  check: (attachments) => Promise.resolve(attachments),
  nameOf: (id) => id,
  driverOf: () => undefined,
  change: (request, signal) => noNetwork.reserve(request, signal),
  connectionsOf: () => ({ endpoints: [], ports: [] }),
};

type Asked = Partial<Omit<ContainerConfig, "container" | "options">> & {
  readonly name?: string;
  readonly volumesFrom?: readonly string[];
  readonly owner?: "build";
  readonly container?: Partial<ContainerConfig["container"]>;
  readonly options?: Partial<ContainerConfig["options"]>;
};

export interface TestEngine {
  readonly engine: ContainerEngine;
  readonly volumes: LocalVolumes;
  readonly logs: ContainerLogs;
  readonly create: (script: string, asked?: Asked) => Promise<EngineContainer>;
  readonly run: (script: string, asked?: Asked) => Promise<EngineContainer>;
  /** Simulates the daemon's exit. */
  readonly close: () => void;
}

interface Surroundings extends Pick<
  EngineOptions,
  "dockerPaths" | "isCgroupV2" | "missingLimits" | "storage" | "userns"
> {
  readonly leasesOf?: (volumes: LocalVolumes) => EngineOptions["leases"];
  readonly shimPath?: string;
  /** Returns further images by name or ID. */
  readonly find?: (ref: string) => ContainerImage | undefined;
}

/** Reusing `state` simulates a daemon restart. */
export async function openEngine(
  bed: TestBed,
  state: string,
  {
    dockerPaths,
    find,
    leasesOf,
    isCgroupV2,
    missingLimits,
    shimPath = defaultShimPath(),
    storage = defaultStorage,
    userns,
  }: Surroundings = {},
): Promise<TestEngine> {
  const stopping = new AbortController();
  const image = { id: "sha256:1", config: { config: { Env: ["FROM=image"] } }, layers: [bed.layer] };
  const volumes = new LocalVolumes({ storage, dir: join(bed.base, state, "volumes"), clock, random, logger });
  const logs = openLogs(join(bed.base, state), stopping.signal);
  const engine = new ContainerEngine({
    storage,
    clock,
    dockerPaths,
    isCgroupV2,
    missingLimits,
    logger,
    network,
    random,
    volumes,
    leases: leasesOf?.(volumes),
    sizeLimits: new SizeLimits({ driver: storage.name, stateDir: join(bed.base, state), clock }),
    runtime: openContainerRuntime({ storage, clock, shimPath }),
    ...(userns && { userns }),
    images: { provide: () => Promise.resolve(image) },
    image: (ref) => Promise.resolve(find?.(ref) ?? image),
    compose: createPreparer({}),
    logs,
    hostname: "w1",
    dir: join(bed.base, state, "engine"),
    runDir: bed.runDir,
    cgroupParent: bed.cgroupParent,
    events: new EventBus(clock),
    signal: stopping.signal,
  });
  await volumes.open();
  await logs.recover([join(bed.base, state, "engine")]);
  await engine.open();
  engine.beginRestarts();
  const create: TestEngine["create"] = (script, asked = {}) => {
    const container = { image: "tiny", args: ["sh", "-c", script], ...asked.container };
    const config = ContainerConfig.create({ ...asked, container } as ContainerConfig);
    return engine.create({ name: "", ...asked, config }, NEVER);
  };
  const run: TestEngine["run"] = async (script, asked) => {
    const container = await create(script, asked);
    await container.start();
    return container;
  };
  return { engine, logs, volumes, create, run, close: () => stopping.abort() };
}

/** Returns the full log after the current run ends. */
export async function logOf(container: EngineContainer): Promise<readonly string[]> {
  const all = { follow: true, tail: undefined, sinceMs: 0, untilMs: 0, stdout: true, stderr: true };
  const lines: string[] = [];
  for await (const record of container.logs(all, NEVER))
    lines.push(record.kind === "line" ? record.data.toString() : "lost");
  return lines;
}

export function execOf(...args: string[]): ExecConfig {
  const streams = { tty: false, stdin: false, stdout: true, stderr: true, size: undefined };
  return { ...streams, args, env: [], cwd: "", user: "", privileged: false, detachKeys: "" };
}

/** Returns the exit code and output. */
export async function exec(container: EngineContainer, ...args: string[]): Promise<string> {
  const made = container.createExec(execOf(...args));
  const { stderr, stdout } = await made.start({}, NEVER);
  const said = await Promise.all([text(stdout), text(stderr)]);
  return `${made.view().exitCode} ${said.join("")}`.trim();
}
