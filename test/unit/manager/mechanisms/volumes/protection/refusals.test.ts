// The services that may not use automatic failover.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkAgainstCluster } from "../../../../../../manager/lifecycle/services/prepare.ts";
import { type Mount, Mount_Type } from "../../../../../../proto/gen/specs.ts";
import { replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { JOB, NFS, type SpecOptions, local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import { unarmedCluster } from "./cluster.ts";

const guarded = (source = "data") => replicated(source, { "failover-max-loss": "5m" });
const bind = (source: string) => local(source, { type: Mount_Type.BIND });

test("a writer needs a home, and all its data must fail over", () => {
  const { view } = unarmedCluster();
  const check = (mounts: readonly Mount[], options?: SpecOptions) =>
    checkAgainstCluster(view, { id: "new", spec: specOf("new", mounts, options) });
  check([guarded(), guarded("wal")], { replicas: 2 });
  assert.throws(() => check([{ ...guarded(), volumePerNode: true }], { replicas: 2 }), /would have its own copy/);
  assert.throws(() => check([guarded(), local("wal")]), /give that volume the same options/);
  assert.throws(() => check([guarded()], { mode: { $case: "global", value: {} } }), /would have its own copy/);
  assert.throws(() => check([guarded("")]), /use a named volume/);
  for (const other of [local("wal"), NFS, bind("/srv/wal")])
    assert.throws(() => check([guarded(), other]), new RegExp(`on volume data: it also writes to ${other.source},`));
  check([guarded("data-{{.Task.Slot}}")], { replicas: 3 });
  check([guarded(), { ...guarded(), target: "/wal" }, { ...NFS, readOnly: true }, bind("/etc/localtime"), local("")]);
  check([{ ...guarded(), readOnly: true }, NFS]);
  check([guarded(), NFS], JOB);
});

test("with two managers, only a service that already has the option is accepted", () => {
  const cluster = unarmedCluster();
  cluster.removeNode("c");
  const db = cluster.service("db");
  assert.throws(() => checkAgainstCluster(cluster.view, db), /needs 3 managers.* has 2/);
  checkAgainstCluster(cluster.view, db, db);
});

test("a single writer gets company only if the mount says so", () => {
  const cluster = unarmedCluster();
  const db = cluster.service("db");
  const scaled = (mount: Mount) =>
    checkAgainstCluster(cluster.view, { id: db.id, spec: specOf("db", [mount], { replicas: 2 }) }, db);
  assert.throws(() => scaled(guarded()), /would all write to it.*--mount-update dst=\S+,single-copy db/);
  scaled({ ...guarded(), volumeSingleCopy: true });
});
