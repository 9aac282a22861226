// Interrupts moves at random. The model nodes check at every step that a task has the newest data, alone.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isSwarmError } from "../../../../../../proto/base/errors.ts";
import { type Random, seededRandom } from "../../../../../../proto/base/random.ts";
import { NodeSpec_Availability, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { isMoveActive, isPlaceholder } from "../../../../../../proto/model/volume/move.ts";
import { MoveCluster } from "../../../../../support/clusters/move-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import { numberInEnv } from "../../../../../support/whole-number.ts";

const SEEDS = numberInEnv("TSSWARM_MOVE_SEEDS") ?? 12;
const STEPS = 150;
const NODES = ["a", "b", "c"];
const SERVICES = ["db", "reader", "slots"];
const VOLUMES = ["data", "wal", "slot1", "slot2"];

function pick<T>(random: Random, items: readonly T[]): T {
  return items[Math.floor(random.float() * items.length)] as T;
}

/** Under policy `empty`, a lost or plainly drained home loses the data by design, so that is left out. */
function actionsOf(cluster: MoveCluster, random: Random, policy: VolumePolicy): readonly (() => void)[] {
  const node = (): string => pick(random, NODES);
  const move = (): unknown => cluster.move(pick(random, VOLUMES), node());
  const crash = (): void => {
    const running = cluster.running(pick(random, SERVICES));
    if (running.length > 0) cluster.report(pick(random, running), TaskState.FAILED);
  };
  const lose = (): void => {
    const id = node();
    const hasHome = cluster.view.volumes.byNode(id).some(({ homeOf }) => homeOf.length > 0);
    if (policy === VolumePolicy.WAIT || !hasHome) cluster.lose(id);
  };
  const exclude = (): void => {
    const constraints = policy === VolumePolicy.WAIT ? [`node.id!=${node()}`] : [];
    cluster.updateService("db", () => specOf("db", [local("data"), local("wal")], { constraints }));
  };
  return [
    exclude,
    move,
    move,
    move,
    crash,
    lose,
    () => NODES.forEach((id) => cluster.bringBack(id)),
    () => NODES.forEach((id) => cluster.bringBack(id)),
    () => cluster.cancel(pick(random, VOLUMES)),
    () => cluster.newLeader(),
    () => cluster.forceUpdate(pick(random, SERVICES)),
    () =>
      cluster.updateService("db", (spec) => ({ ...spec, task: cluster.service("db").previousSpec?.task ?? spec.task })),
    () => cluster.scale("db", pick(random, [0, 1, 1])),
    () => cluster.drainWithVolumes(node()),
    () => NODES.forEach((id) => cluster.setAvailability(id, NodeSpec_Availability.ACTIVE)),
    () => (cluster.nowMs += pick(random, [1_000, 5_000, 200_000])),
  ];
}

function play(seed: number): { readonly completed: number; readonly aborted: number } {
  const random = seededRandom(seed);
  const policy = pick(random, [VolumePolicy.WAIT, VolumePolicy.EMPTY]);
  const cluster = new MoveCluster(policy);
  cluster.start("db", [local("data"), local("wal")]);
  cluster.start("reader", [local("wal", { readOnly: true })]);
  cluster.start("slots", [local("slot{{.Task.Slot}}")], { replicas: 2 });
  cluster.jobFate = ({ work }) =>
    random.float() < 0.85 ? undefined : pick(random, ["hang", "reset", work?.$case === "copy" ? "no space" : "hang"]);
  const actions = actionsOf(cluster, random, policy);
  for (let step = 0; step < STEPS; step += 1) {
    try {
      if (random.float() < 0.3) pick(random, actions)();
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition", "NotFound")) throw error;
    }
    cluster.run();
    if (random.float() < 0.8) cluster.step();
  }
  cluster.jobFate = () => undefined;
  for (const id of NODES) cluster.bringBack(id);
  for (const id of NODES) cluster.setAvailability(id, NodeSpec_Availability.ACTIVE);
  cluster.updateService("db", () => specOf("db", [local("data"), local("wal")]));
  cluster.settle();
  const moves = cluster.view.volumeMoves.all();
  assert.deepEqual(moves.filter(isMoveActive), []);
  assert.deepEqual(cluster.view.volumeJobs.all(), []);
  assert.deepEqual(cluster.view.tasks.all().filter(isPlaceholder), []);
  for (const name of SERVICES)
    assert.equal(cluster.running(name).length, cluster.replicas(name), cluster.reasonOf(name));
  return {
    completed: moves.filter(({ committed }) => committed).length,
    aborted: moves.filter(({ committed, stoppedAtMs }) => !committed && stoppedAtMs > 0).length,
  };
}

test("interrupted moves never give a task outdated data, always end, and leave every task running", () => {
  const outcomes = Array.from({ length: SEEDS }, (_, seed) => {
    try {
      return play(seed);
    } catch (error) {
      throw new Error(`seed ${seed} failed`, { cause: error });
    }
  });
  assert.ok(outcomes.some(({ completed }) => completed > 0) && outcomes.some(({ aborted }) => aborted > 0));
});
