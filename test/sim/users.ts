// The default workload, which calls the functions behind the API. Users create, scale, update, roll back, pause, resume
// and remove services of every mode, with images that run, crash, are rejected or never start. They also drain and
// pause nodes, create and remove networks (some too small), and attach and detach services.

import { createNetwork, removeNetwork } from "../../manager/lifecycle/networks/networks.ts";
import {
  type ServiceDeps,
  createService,
  findService,
  removeService,
} from "../../manager/lifecycle/services/services.ts";
import { steerUpdate } from "../../manager/lifecycle/services/steer-update.ts";
import { updateService } from "../../manager/lifecycle/services/update-service.ts";
import type { Store } from "../../manager/persistence/store/store.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import { SteerUpdateRequest_Action } from "../../proto/gen/control.ts";
import type { UpdateStatus } from "../../proto/gen/objects.ts";
import {
  EndpointSpec_Mode,
  NetworkAttachmentConfig,
  NetworkSpec,
  NodeSpec_Availability,
  PortConfig,
  PortConfig_PublishMode,
  Resources,
  ServiceSpec,
  UpdateConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
} from "../../proto/gen/specs.ts";
import { type NormalizedService, type NormalizedServiceSpec, normalizeServiceSpec } from "../../proto/model/objects.ts";
import { isIngressPort } from "../../proto/model/network/port.ts";
import { isJob } from "../../proto/model/service/mode.ts";
import { wantsToRun } from "../../proto/model/task/state.ts";
import { isPaused } from "../../proto/model/service/update-plan.ts";
import type { CallContext } from "../../proto/rpc/caller.ts";
import { WORKERS } from "./initial-objects.ts";

/** A plain service, one with a host port and reservations, services published on networks, a global one, and jobs. */
const NAMES = ["plain", "port", "web", "shop", "global", "job", "global-job"] as const;
type Name = (typeof NAMES)[number];
/** The services on networks, which have more interesting cases. */
const PLACED = ["web", "shop"] as const;

const CONTEXT: CallContext = { signal: new AbortController().signal, caller: { kind: "local" } };
const REPLICAS_MAX = 5;
const GOOD_IMAGE = "image:good";

/** Two subnets have only a handful of addresses. The others come from the pools. */
const NETWORKS: readonly Partial<NetworkSpec>[] = [
  { name: "tiny", ipam: [{ subnet: "10.99.0.0/29", ipRange: "", gateway: "" }] },
  { name: "small", ipam: [{ subnet: "10.98.0.0/28", ipRange: "", gateway: "10.98.0.9" }] },
  { name: "wide" },
  { name: "both", ipv6: true },
];

/** The prefix of an image name tells the agent how the task behaves. */
const TROUBLES = ["bad", "stuck", "crash"] as const;

export class Users {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Performs a few user actions in sequence. Rejections are expected. */
  async act(store: Store): Promise<void> {
    for (let left = this.#random.int(2, 9); left > 0; left -= 1) await this.#actOnce(store);
  }

  async #actOnce(store: Store): Promise<void> {
    const random = this.#random;
    const name = this.#pick(random.float() < 0.4 ? PLACED : NAMES);
    const found = store
      .view()
      .services.byName(name)
      .find(({ pendingDelete }) => !pendingDelete);
    const what = random.float();
    await tolerating(async () => {
      if (what < (networksOf(store).length === 0 ? 0.5 : 0.14)) await this.#networks(store);
      else if (what < 0.24) await this.#availability(store);
      else if (found === undefined)
        await createService(this.#deps(store), { spec: this.#spec(name, networksOf(store)) }, CONTEXT);
      else if (what < 0.3) await removeService(this.#deps(store), { ref: name }, CONTEXT);
      else if (what < 0.42) await this.#change(store, found, { spec: this.#scaled(found.spec) });
      else if (what < 0.72) {
        const canary = random.float() < 0.2 && !isJob(found.spec) ? random.int(1, 3) : undefined;
        await this.#change(store, found, { spec: this.#renewed(found.spec, networksOf(store)), canary });
      } else if (what < 0.82) await this.#change(store, found, { rollbackTo: 0 });
      else {
        const action = this.#pick(Object.values(SteerUpdateRequest_Action));
        await steerUpdate(this.#deps(store), { ref: name, action });
      }
    });
  }

  /** Creates a network, or removes an unused one. */
  async #networks(store: Store): Promise<void> {
    const asked = this.#pick(NETWORKS);
    const { name = "" } = asked;
    if (store.view().networks.byName(name).length > 0) await removeNetwork(this.#deps(store), name);
    else await createNetwork(this.#deps(store), { spec: { ...NetworkSpec.create(), ...asked } });
  }

  /**
   * Lets the cluster converge by making nodes active and fixing bad images, undersized networks and updates that wait
   * for a user.
   */
  async repair(store: Store): Promise<void> {
    await store.update((tx) => {
      for (const id of WORKERS) {
        const node = tx.nodes.get(id);
        const spec = node === undefined ? undefined : { ...node.spec, availability: NodeSpec_Availability.ACTIVE };
        if (node !== undefined && spec !== undefined) tx.nodes.update({ ...node, spec });
      }
    });
    for (const service of store.view().services.all()) {
      if (service.pendingDelete || isJob(service.spec) || !needsRepair(store, service)) continue;
      const { task } = service.spec;
      const container = { ...task.container, image: GOOD_IMAGE, env: [`MENDED=${service.specVersion}`] };
      // A rolled-back spec may have a port that another service has since taken.
      const endpoint = { ...service.spec.endpoint, ports: [] };
      // Stop the old tasks first, because there may be no capacity alongside them.
      const update = { ...service.spec.update, order: UpdateConfig_Order.STOP_FIRST };
      await this.#change(store, service, {
        spec: { ...service.spec, endpoint, update, rebalance: undefined, task: { ...task, container, networks: [] } },
      });
    }
  }

  #deps(store: Store): ServiceDeps {
    return { store, random: this.#random };
  }

  async #change(
    store: Store,
    { id }: NormalizedService,
    change: {
      readonly spec?: NormalizedServiceSpec;
      readonly rollbackTo?: number;
      readonly canary?: number | undefined;
    },
  ): Promise<void> {
    const { version } = findService(store.view(), id).meta;
    await updateService(
      this.#deps(store),
      { id, version, spec: change.spec, rollbackTo: change.rollbackTo, canary: change.canary },
      CONTEXT,
    );
  }

  async #availability(store: Store): Promise<void> {
    const id = this.#pick(WORKERS);
    const availability = this.#pick(Object.values(NodeSpec_Availability));
    const drainForce = this.#random.float() < 0.5;
    await store.update((tx) => {
      const node = tx.nodes.get(id);
      if (node !== undefined) tx.nodes.update({ ...node, spec: { ...node.spec, availability, drainForce } });
    });
  }

  #spec(name: Name, networks: readonly string[]): NormalizedServiceSpec {
    const base = normalizeServiceSpec(ServiceSpec.create({ name }));
    const task = { ...base.task, container: { ...base.task.container, image: "image:1" } };
    const spec = { ...base, task, update: this.#config(), rollback: this.#config() };
    const totalCompletions = this.#random.int(1, REPLICAS_MAX);
    const jobTask = { ...task, container: { ...task.container, image: "job:1" } };
    switch (name) {
      case "plain":
        return this.#scaled(spec);
      case "web":
      case "shop":
        return this.#placed(this.#scaled(spec), networks);
      case "port": {
        const reservations = { ...Resources.create(), nanoCpus: 5e9, memoryBytes: 1e9 };
        const port = PortConfig.create({ targetPort: 80, publishedPort: 80, publishMode: PortConfig_PublishMode.HOST });
        return this.#scaled({ ...spec, task: { ...task, reservations }, endpoint: { mode: 0, ports: [port] } });
      }
      case "global":
        return { ...spec, mode: { $case: "global", value: {} } };
      case "job": {
        const maxConcurrent = this.#random.int(0, 3);
        const value = { maxConcurrent, totalCompletions, schedule: undefined };
        return { ...base, task: jobTask, mode: { $case: "replicatedJob", value } };
      }
      case "global-job":
        return { ...base, task: jobTask, mode: { $case: "globalJob", value: { schedule: undefined } } };
    }
  }

  #scaled(spec: NormalizedServiceSpec): NormalizedServiceSpec {
    const most = spec.endpoint.ports.some((port) => !isIngressPort(port)) ? WORKERS.length : REPLICAS_MAX;
    const replicas = this.#random.int(0, most + 1);
    return spec.mode.$case === "replicated" ? { ...spec, mode: { $case: "replicated", value: { replicas } } } : spec;
  }

  /** Returns the spec with other networks and another port. */
  #placed(spec: NormalizedServiceSpec, present: readonly string[]): NormalizedServiceSpec {
    const random = this.#random;
    const targets = present.filter(() => random.float() < 0.75);
    const networks = targets.map((target) => NetworkAttachmentConfig.create({ target }));
    const port = { ...PortConfig.create({ targetPort: 80 }), publishedPort: random.float() < 0.5 ? 0 : 8_080 };
    const ports = random.float() < 0.5 ? [port] : [];
    const mode = ports.length > 0 || random.float() < 0.7 ? EndpointSpec_Mode.VIP : EndpointSpec_Mode.DNSRR;
    return { ...spec, endpoint: { mode, ports }, task: { ...spec.task, networks } };
  }

  /**
   * Returns the spec with another image, other policies and possibly other networks. For a job this starts a new run.
   */
  #renewed(old: NormalizedServiceSpec, networks: readonly string[]): NormalizedServiceSpec {
    const isPlaced = PLACED.some((name) => name === old.name);
    const spec = isPlaced && this.#random.float() < 0.5 ? this.#placed(old, networks) : old;
    const { task } = spec;
    const kind = isJob(spec) ? "job" : this.#random.float() < 0.4 ? this.#pick(TROUBLES) : "image";
    const container = { ...task.container, image: `${kind}:${this.#random.int(1, 1_000)}` };
    const renewed = { ...spec, task: { ...task, container, forceUpdate: task.forceUpdate + 1 } };
    return isJob(spec) ? renewed : { ...renewed, update: this.#config(), rollback: this.#config() };
  }

  #config(): NormalizedServiceSpec["update"] {
    const random = this.#random;
    return {
      ...UpdateConfig.create(),
      parallelism: random.int(0, 4),
      delayMs: random.float() < 0.5 ? 0 : random.int(1, 1_500),
      monitorMs: random.int(0, 2_000),
      failureAction: this.#pick(Object.values(UpdateConfig_FailureAction)),
      maxFailureRatio: random.float() < 0.5 ? 0 : 0.5,
      order: this.#pick(Object.values(UpdateConfig_Order)),
      progressDeadlineMs: random.int(6_000, 12_000),
    };
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.int(0, from.length)] as T;
  }
}

/** Returns the user-created networks, in an order that does not depend on their ids. */
function networksOf(store: Store): readonly string[] {
  const { networks } = store.view();
  return NETWORKS.flatMap(({ name = "" }) => (networks.byName(name).length > 0 ? [name] : []));
}

/** Also true if an update skipped a slot because there will never be capacity alongside its old task. */
function needsRepair(store: Store, { id, spec, specVersion, updateStatus }: NormalizedService): boolean {
  const wanted = store
    .view()
    .tasks.byService(id)
    .filter(({ desiredState }) => wantsToRun(desiredState));
  if (spec.task.networks.length > 0 || wanted.some((task) => task.specVersion !== specVersion)) return true;
  return !spec.task.container.image.startsWith("image") || isPaused(updateStatus) || hasCanary(updateStatus);
}

function hasCanary(status: UpdateStatus | undefined): boolean {
  return (status?.canary ?? 0) > 0;
}

/** Ignores rejections by the log and invalid requests. The action is retried later. */
export async function tolerating(action: () => Promise<unknown>): Promise<void> {
  try {
    await action();
  } catch (error) {
    if (!(error instanceof SwarmError)) throw error;
  }
}
