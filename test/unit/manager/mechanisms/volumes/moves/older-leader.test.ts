// A leader of 0.3.0 copies all volumes of a move into one directory. No task may ever start on that.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  COMPLETE,
  COPYING,
  FINISHING,
  MoveCluster,
  STARTING,
  STOPPING,
} from "../../../../../support/clusters/move-cluster.ts";
import { local } from "../../../../../support/clusters/volume-cluster.ts";

function started(names: readonly string[]): MoveCluster {
  const cluster = new MoveCluster();
  assert.equal(
    cluster.start(
      "db",
      names.map((name) => local(name)),
    ).nodeId,
    "a",
  );
  return cluster;
}

function shareDirectory(cluster: MoveCluster, stagedId: string): void {
  cluster.commit((tx) => {
    for (const { work, ...job } of tx.volumeJobs.all())
      tx.volumeJobs.update({ ...job, work: { ...work, value: { ...work?.value, stagedId } } as typeof work });
    for (const { activation, ...copy } of tx.volumes.byNode("b"))
      tx.volumes.update({ ...copy, activation: activation && { ...activation, stagedId } });
  });
}

test("a move of several volumes that an older leader has copied returns to the source, and can be repeated", () => {
  for (const phase of [COPYING, STOPPING, FINISHING, STARTING]) {
    const cluster = started(["data", "logs"]);
    const id = cluster.move("data", "b");
    cluster.reach(id, phase);
    shareDirectory(cluster, id);
    cluster.newLeader();
    cluster.settle();
    assert.match(cluster.moveOf(id).error, /older than 0.4.0.*start the move again$/);
    assert.deepEqual([cluster.first("db").nodeId, ...cluster.disks.keys()], ["a", "a.data", "a.logs"]);
    cluster.reach(cluster.move("data", "b"), COMPLETE);
  }
});
