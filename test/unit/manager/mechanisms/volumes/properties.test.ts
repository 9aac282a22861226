// Property tests of stateful services, with passes and agents only partly run between events. No task starts away from
// its data or alongside another writer, and once the nodes recover every slot runs the newest spec.

import assert from "node:assert/strict";
import { test } from "node:test";
import { copyOn, putCopies, withHome } from "../../../../../manager/mechanisms/volumes/copies.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability, PortConfig, PortConfig_PublishMode } from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { assertProperty, fc } from "../../../../support/fast-check.ts";
import { NFS, VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const NODES = ["a", "b", "c"] as const;
const constraints = ["node.labels.fit!=no"];
const port = PortConfig.create({ targetPort: 80, publishedPort: 80, publishMode: PortConfig_PublishMode.HOST });
const SPECS = {
  db: specOf("db", [local("data")], { constraints, endpoint: { mode: 0, ports: [port] } }),
  app: specOf("app", [local("data")], { constraints }),
  slots: specOf("slots", [local("slot-{{.Task.Slot}}")], { constraints, replicas: 2 }),
  seeded: specOf("seeded", [local("seed")], { constraints }),
  reader: specOf("reader", [local("files", { readOnly: true })], { constraints }),
  nfs: specOf("nfs", [NFS], { constraints }),
};
type Name = keyof typeof SPECS;

class History {
  readonly cluster = new VolumeCluster();
  readonly ids = new Map<Name, string>();
  /** Where the newest data of each local volume is. */
  readonly data = new Map<string, string>();
  readonly #started = new Set<string>();
  #count = 0;

  constructor() {
    // Standalone containers have filled these.
    for (const name of ["seed", "files"]) {
      this.cluster.addCopy(name, "c");
      this.data.set(name, "c");
    }
    for (const name of Object.keys(SPECS)) this.create(name as Name);
  }

  create(name: Name): void {
    const before = this.ids.get(name);
    if (before !== undefined) this.cluster.removeService(before);
    this.ids.set(name, `${name}-${(this.#count += 1)}`);
    this.cluster.createService(this.id(name), SPECS[name]);
  }

  id(name: Name): string {
    return this.ids.get(name) ?? "";
  }

  work(rounds: number): void {
    for (let round = 0; round < rounds; round += 1) {
      this.cluster.nowMs += 1_000;
      this.cluster.run();
      this.cluster.step();
      this.#checkStarts();
    }
  }

  /** The operator copies the volume of the first slot to a node while no task of it is about to start, and chooses that copy. */
  choose(nodeId: string): void {
    this.work(12);
    const isBusy = this.cluster
      .tasksOf(this.id("slots"))
      .some(({ status }) => status.state >= TaskState.ASSIGNED && status.state < TaskState.STARTING);
    const node = this.cluster.view.nodes.get(nodeId);
    if (isBusy || node === undefined) return;
    this.cluster.commit((tx) =>
      putCopies(tx, withHome(tx, { ...copyOn(tx, node, "slot-1"), hasData: true }, ["slots"])),
    );
    this.data.set("slot-1", nodeId);
  }

  #checkStarts(): void {
    for (const { id, nodeId, slot, spec, status } of this.cluster.view.tasks.all()) {
      if (status.state !== TaskState.STARTING || this.#started.has(id)) continue;
      this.#started.add(id);
      const name = spec.container.mounts[0]?.source.replace("{{.Task.Slot}}", String(slot)) ?? "";
      if (name !== NFS.source)
        assert.equal(nodeId, this.data.get(name) ?? nodeId, `task ${id} starts on the data of ${name}`);
      this.data.set(name, nodeId);
    }
  }
}

const label = (history: History, id: string, labels: Record<string, string>): void =>
  history.cluster.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, labels } }));

function repair(history: History, node: string): void {
  history.cluster.bringBack(node);
  history.cluster.setAvailability(node, NodeSpec_Availability.ACTIVE);
  label(history, node, {});
}

const EVENTS: Readonly<Record<string, (history: History, at: { name: Name; node: string }) => void>> = {
  update: (h, { name }) => h.cluster.forceUpdate(h.id(name)),
  crash: (h, { name }) => h.cluster.running(h.id(name)).forEach((task) => h.cluster.report(task, TaskState.FAILED)),
  stop: (h, { name }) => h.cluster.scale(h.id(name), 0),
  start: (h, { name }) => h.cluster.scale(h.id(name), name === "slots" ? 2 : 1),
  recreate: (h, { name }) => h.create(name),
  drain: (h, { node }) => h.cluster.setAvailability(node, NodeSpec_Availability.DRAIN),
  pause: (h, { node }) => h.cluster.setAvailability(node, NodeSpec_Availability.PAUSE),
  exclude: (h, { node }) => label(h, node, { fit: "no" }),
  loseDaemon: (h, { node }) => h.cluster.lose(node, true),
  election: (h, { node }) => {
    h.cluster.newLeader();
    if (h.cluster.view.nodes.get(node)?.status.state === NodeStatus_State.READY)
      h.cluster.setState(node, NodeStatus_State.UNKNOWN);
  },
  choose: (h, { node }) => h.choose(node),
  repair: (h, { node }) => repair(h, node),
  repairAll: (h) => NODES.forEach((node) => repair(h, node)),
};

const event = fc.record({
  what: fc.constantFrom(...Object.keys(EVENTS)),
  name: fc.constantFrom(...(Object.keys(SPECS) as Name[])),
  node: fc.constantFrom(...NODES),
  rounds: fc.integer({ min: 0, max: 10 }),
});

test("in random runs, tasks start on their data, one at a time, and run again when the nodes recover", async () => {
  await assertProperty(
    fc.property(fc.array(event, { minLength: 5, maxLength: 25 }), (events) => {
      const history = new History();
      const { cluster } = history;
      for (const { what, rounds, ...at } of events) {
        history.work(rounds);
        EVENTS[what]?.(history, at);
      }
      for (const node of NODES) repair(history, node);
      history.work(40);
      cluster.settle();
      for (const id of history.ids.values()) {
        const { forceUpdate } = cluster.service(id).spec.task;
        const found = cluster.wanted(id).map(({ spec, status }) => [status.state, spec.forceUpdate, status.error]);
        assert.deepEqual(
          found,
          Array.from({ length: cluster.replicas(id) }, () => [TaskState.RUNNING, forceUpdate, ""]),
          id,
        );
      }
    }),
    { numRuns: 200 },
  );
});
