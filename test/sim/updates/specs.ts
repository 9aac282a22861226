// The services of `--updates` and their releases. Every release has its own image tag, and the image name determines
// its behaviour.

import type { Random } from "../../../proto/base/random.ts";
import {
  FileReference,
  NetworkAttachmentConfig,
  PortConfig,
  PortConfig_PublishMode,
  Resources,
  ServiceSpec,
  UpdateConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
} from "../../../proto/gen/specs.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTaskSpec,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";

export const MONITOR_MS = 2_000;
/** With the default deadline, an update whose task has no node would outlast the run. */
export const SHORT_UPDATE: UpdateConfig = UpdateConfig.create({ monitorMs: MONITOR_MS, progressDeadlineMs: 8_000 });
export const STACK = "app";
/** This service is also updated by `stack deploy`. */
export const IN_STACK = "app_web";
export const SERVICES = ["plain", "app_web", "port", "reserved", "global", "global-port"] as const;

/** Missing image, endless pull, exits at once, never healthy, too large for any node, constrained to no node. */
const BROKEN = ["bad", "stuck", "crash", "unhealthy", "huge", "nowhere"] as const;
const { CONTINUE, PAUSE, ROLLBACK } = UpdateConfig_FailureAction;
const HOST_PORTS: Readonly<Record<string, number>> = { port: 80, "global-port": 81 };

export function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.int(0, from.length)] as T;
}

/** Identifies what a task runs: `secret set` makes another release with the same image. */
export function releaseOf({ container }: NormalizedTaskSpec): string {
  return [container.image, ...container.secrets.map(({ name, version }) => `${name}@${version}`)].join("+");
}

export function isGood({ container }: NormalizedTaskSpec): boolean {
  return container.image.startsWith("good:");
}

/** Does a host port or a reservation keep two tasks of the service from sharing a node? */
export function isOnePerNode(name: string): boolean {
  return name in HOST_PORTS || name === "reserved";
}

export function firstSpec(name: string, random: Random): NormalizedServiceSpec {
  const base = normalizeServiceSpec(ServiceSpec.create({ name }));
  const publishedPort = HOST_PORTS[name] ?? 0;
  const port = PortConfig.create({ targetPort: 80, publishedPort, publishMode: PortConfig_PublishMode.HOST });
  return {
    ...base,
    mode: name.startsWith("global")
      ? { $case: "global", value: {} }
      : { $case: "replicated", value: { replicas: random.int(2, 4) } },
    endpoint: { ...base.endpoint, ports: publishedPort === 0 ? [] : [port] },
    task: { ...base.task, restart: { ...base.task.restart, delayMs: 4_000, maxDelayMs: 12_000 } },
  };
}

export function drawKind(name: string, random: Random): string {
  // A constraint that excludes a node is a request to stop the global task there.
  const broken = BROKEN.filter((kind) => kind !== "nowhere" || !name.startsWith("global"));
  return random.float() < 0.5 ? "good" : pick(random, broken);
}

export interface Release {
  readonly kind: string;
  readonly number: number;
  /** Names of a network, a secret and a config; each may be absent. */
  readonly uses: { readonly network?: string; readonly secret?: string; readonly config?: string };
}

/** Returns the spec with another release and new update and rollback configs. */
export function withRelease(
  spec: NormalizedServiceSpec,
  { kind, number, uses }: Release,
  random: Random,
): NormalizedServiceSpec {
  const files = (name: string | undefined): FileReference[] =>
    name === undefined ? [] : [FileReference.create({ name })];
  const { task } = spec;
  const image = `${kind}:${number}`;
  const nanoCpus = kind === "huge" ? 9e9 : spec.name === "reserved" ? 5e9 : 0;
  return {
    ...spec,
    update: drawConfig(random, [ROLLBACK, ROLLBACK, ROLLBACK, PAUSE, PAUSE, CONTINUE]),
    rollback: drawConfig(random, [PAUSE, CONTINUE]),
    task: {
      ...task,
      container: { ...task.container, image, secrets: files(uses.secret), configs: files(uses.config) },
      networks: uses.network === undefined ? [] : [NetworkAttachmentConfig.create({ target: uses.network })],
      reservations: Resources.create({ nanoCpus }),
      placement: { ...task.placement, constraints: kind === "nowhere" ? ["node.labels.zone==none"] : [] },
    },
  };
}

function drawConfig(random: Random, actions: readonly UpdateConfig_FailureAction[]): UpdateConfig {
  return {
    ...UpdateConfig.create(),
    parallelism: pick(random, [1, 1, 1, 2, 0, 0]),
    delayMs: pick(random, [0, 0, 1_000]),
    monitorMs: MONITOR_MS,
    failureAction: pick(random, actions),
    maxFailureRatio: pick(random, [0, 0, 0, 0.4]),
    order: pick(random, [undefined, UpdateConfig_Order.STOP_FIRST, UpdateConfig_Order.START_FIRST]),
    progressDeadlineMs: random.int(6_000, 10_000),
  };
}
