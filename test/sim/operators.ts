// The `--volumes` workload, which replaces users.ts. Operators create, update, roll back, scale and remove stateful
// services, and drain, pause and relabel nodes. Meanwhile workers lose their daemon, power or network. hosts.ts checks
// every task start.

import { type ServiceDeps, createService, removeService } from "../../manager/lifecycle/services/services.ts";
import { updateService } from "../../manager/lifecycle/services/update-service.ts";
import type { Store } from "../../manager/persistence/store/store.ts";
import { storeReports } from "../../manager/mechanisms/volumes/reports.ts";
import { defined } from "../../proto/base/assert.ts";
import type { Random } from "../../proto/base/random.ts";
import { Cluster } from "../../proto/gen/objects.ts";
import {
  type Mount,
  type NodeSpec,
  NodeSpec_Availability,
  PortConfig,
  PortConfig_PublishMode,
  UpdateConfig,
  UpdateConfig_FailureAction,
  UpdateConfig_Order,
  VolumePolicy,
} from "../../proto/gen/specs.ts";
import { type NormalizedService, type NormalizedServiceSpec, normalizeCluster } from "../../proto/model/objects.ts";
import { LOCAL } from "../support/clusters/network-control.ts";
import { NFS, type SpecOptions, local, specOf } from "../support/clusters/volume-cluster.ts";
import type { SimAgent } from "./agent.ts";
import type { Hosts } from "./hosts.ts";
import { tolerating } from "./users.ts";
import { WORKERS } from "./initial-objects.ts";
import { LEVEL } from "../../proto/model/levels.ts";

const HOST_PORT = PortConfig.create({
  targetPort: 5432,
  publishedPort: 5432,
  publishMode: PortConfig_PublishMode.HOST,
});
/** Stands for a new volume that is filled just before its service is created. */
const SEED = "seed";
const SERVICES: Readonly<Record<string, readonly [Mount, SpecOptions]>> = {
  db: [local("data"), { endpoint: { mode: 0, ports: [HOST_PORT] } }],
  sidecar: [local("data"), {}],
  slots: [local("slot-{{.Task.Slot}}"), { replicas: 3 }],
  shared: [NFS, { rebalance: { automatic: true, movesPerMinute: 60 } }],
  "shared-slots": [{ ...NFS, source: "share-{{.Task.Slot}}" }, { replicas: 2 }],
  loose: [local("loose"), { labels: { exempt: "empty" }, onVolumeUnavailable: VolumePolicy.EMPTY }],
  seeded: [local(SEED), {}],
  reader: [local(SEED, { readOnly: true }), { labels: { exempt: "start-first" } }],
  eager: [local("eager"), {}],
};
const IMAGES = ["image", "image", "image", "bad", "stuck", "crash"];
/** A node is down after 15 s without heartbeats, or 30 s after an election. */
const AWAY_MAX_MS = 70_000;

export class Operators {
  /** The duration of the fault phase. */
  static readonly FAULTS_MS = 120_000;
  readonly #random: Random;
  readonly #hosts: Hosts;
  readonly #trace: (line: string) => void;
  #seeds = 0;

  constructor(parts: { readonly random: Random; readonly hosts: Hosts; readonly trace: (line: string) => void }) {
    this.#random = parts.random;
    this.#hosts = parts.hosts;
    this.#trace = parts.trace;
  }

  /** Creates the cluster as `swarm init` does. */
  static async createCluster(store: Store, id: string): Promise<void> {
    const cluster = normalizeCluster(
      Cluster.create({ id, migratedLevel: LEVEL, spec: { onVolumeUnavailable: VolumePolicy.WAIT } }),
    );
    await store.update((tx) => tx.clusters.create(cluster));
  }

  async act(store: Store): Promise<void> {
    if (store.view().services.count() === 0)
      for (const name of Object.keys(SERVICES)) await tolerating(() => this.#changeService(store, name));
    for (let left = this.#random.int(1, 3); left > 0; left -= 1)
      await tolerating(() =>
        this.#random.float() < 0.25
          ? this.changeNode(store)
          : this.#changeService(store, this.#pick(Object.keys(SERVICES))),
      );
  }

  /** Occasionally injects a fault on one worker, or cuts the power of all. */
  disturb(agents: readonly SimAgent[]): void {
    if (this.#random.float() > 0.1) return;
    const fault = this.#pick(["daemon", "daemon", "daemon", "power", "network", "all power"] as const);
    for (const agent of fault === "all power" ? agents : [this.#pick(agents)]) {
      const ms = this.#random.float() * AWAY_MAX_MS;
      if (agent.isAway) continue;
      this.#trace(`${agent.nodeId} loses its ${fault} for ${Math.round(ms)} ms`);
      if (fault !== "network" && fault !== "daemon") this.#hosts.powerOff(agent.nodeId);
      if (fault !== "network") agent.killJobs();
      agent.leave(ms, { hostAnswers: fault === "daemon" });
    }
  }

  /** Makes every node meet the constraints again. */
  async restoreLabels(store: Store): Promise<void> {
    for (const id of WORKERS) await this.updateNode(store, id, { labels: {} });
  }

  /** `labels` are those of a node that meets the constraints. */
  async changeNode(store: Store, labels: NodeSpec["labels"] = {}): Promise<void> {
    const id = this.#pick(WORKERS);
    const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
    const change = this.#pick<Partial<NodeSpec>>([
      ...Array.from({ length: 5 }, () => ({ availability: ACTIVE, drainForce: false, labels })),
      { availability: DRAIN, drainForce: false },
      { availability: DRAIN, drainForce: false },
      { availability: DRAIN, drainForce: true },
      { availability: PAUSE, drainForce: false },
      { labels: { fit: "no" } },
    ]);
    this.#trace(`${id} is given ${JSON.stringify(change)}`);
    if (change.drainForce === true) this.#hosts.exempt(id);
    await this.updateNode(store, id, change);
    if (change.drainForce === true) this.#hosts.exempt(id);
  }

  async updateNode(store: Store, id: string, change: Partial<NodeSpec>): Promise<void> {
    await store.update((tx) => {
      const node = tx.nodes.get(id);
      if (node !== undefined) tx.nodes.update({ ...node, spec: { ...node.spec, ...change } });
    });
  }

  async #changeService(store: Store, name: string): Promise<void> {
    const deps: ServiceDeps = { store, random: this.#random };
    const [mount, options] = defined(SERVICES[name], name);
    const found = store
      .view()
      .services.byName(name)
      .find(({ pendingDelete }) => !pendingDelete);
    const what =
      found === undefined ? "create" : this.#pick(["update", "update", "rollback", "scale", "remove", "recreate"]);
    this.#trace(`${what} ${name}`);
    if (what === "remove" || what === "recreate") await removeService(deps, { ref: name }, LOCAL);
    if (what === "create" || what === "recreate") {
      const orders = { update: this.#config(name), rollback: this.#config(name) };
      const source = mount.source === SEED ? await this.#seed(store) : mount.source;
      const spec = specOf(name, [{ ...mount, source }], {
        ...options,
        ...orders,
        constraints: ["node.labels.fit!=no"],
      });
      await createService(deps, { spec: this.#withImage(spec, "image") }, LOCAL);
    } else if (found !== undefined && what !== "remove") {
      const spec = what === "scale" ? this.#scaled(found, options) : this.#withImage(found.spec, this.#pick(IMAGES));
      const rollbackTo = what === "rollback" ? 0 : undefined;
      await updateService(deps, { id: found.id, version: found.meta.version, spec, rollbackTo }, LOCAL);
    }
  }

  /** A standalone container fills a volume on any worker, which reports it. Returns the volume's name. */
  async #seed(store: Store): Promise<string> {
    const name = `${SEED}-${(this.#seeds += 1)}`;
    const nodeId = this.#pick(WORKERS);
    const report = { name, present: true, hasData: true, removed: false, shared: false };
    this.#trace(`${nodeId} gets volume ${name}`);
    await store.update((tx) => storeReports(tx, nodeId, [report]));
    this.#hosts.seed({ name, nodeId });
    return name;
  }

  #scaled({ spec }: NormalizedService, { replicas = 1 }: SpecOptions): NormalizedServiceSpec {
    return { ...spec, mode: { $case: "replicated", value: { replicas: this.#random.int(0, replicas + 1) } } };
  }

  #withImage(spec: NormalizedServiceSpec, kind: string): NormalizedServiceSpec {
    // Services may share a volume only if their commands differ.
    const container = { ...spec.task.container, args: [spec.name], image: `${kind}:${this.#random.int(1, 1_000)}` };
    return {
      ...spec,
      task: { ...spec.task, container, restart: { ...spec.task.restart, delayMs: 1_000, maxDelayMs: 4_000 } },
    };
  }

  #config(name: string): UpdateConfig {
    return {
      ...UpdateConfig.create(),
      monitorMs: 1_000,
      failureAction: this.#pick(Object.values(UpdateConfig_FailureAction)),
      order: name === "eager" ? UpdateConfig_Order.START_FIRST : undefined,
      progressDeadlineMs: this.#random.int(6_000, 12_000),
    };
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.int(0, from.length)] as T;
  }
}
