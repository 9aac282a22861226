// Sequences of everyday commands that are too rare for the few random ones of each run.

import assert from "node:assert/strict";
import { mkdtempDisposableSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ModelTestbed } from "../../../support/everyday/model/testbed.ts";
import { play } from "../../../support/everyday/play.ts";
import type { Sequence } from "../../../support/everyday/sequences.ts";

const DRAIN = { command: "drain", isDetached: true } as const;

/** Each with the outcome of its last step. */
const CASES: Record<string, Omit<Sequence, "sharing"> & { sharing?: Sequence["sharing"]; last: string }> = {
  "a failed deploy keeps a detached update that waits for a drained node": {
    tool: "stack",
    mounts: ["volume with a size"],
    steps: [
      { command: "deploy" },
      DRAIN,
      { command: "update", bypassesFile: true, isDetached: true },
      { command: "deploy" },
    ],
    last: "deploy failed",
  },
  "a failed command leaves a detached deploy waiting": {
    tool: "up",
    mounts: ["named volume"],
    steps: [
      { command: "deploy" },
      DRAIN,
      { command: "update", isDetached: true },
      { command: "declare", bypassesFile: true },
    ],
    last: "declare failed",
  },
  "a failed update leaves an earlier one paused": {
    tool: "service",
    mounts: ["named volume"],
    steps: [{ command: "deploy" }, { command: "bad update" }, DRAIN, { command: "update" }],
    last: "update failed",
  },
  "a rollback succeeds although a drain holds a task that has the earlier version": {
    tool: "service",
    mounts: ["per-slot volume"],
    steps: [{ command: "deploy", replicas: 2 }, { command: "bad update" }, DRAIN, { command: "roll back" }],
    last: "roll back succeeded",
  },
  "a rollback that could not reach all tasks changes none": {
    tool: "service",
    mounts: ["per-slot volume"],
    steps: [{ command: "deploy", replicas: 3 }, { command: "update" }, DRAIN, { command: "roll back" }],
    last: "roll back failed",
  },
  "a failed deploy does not hide the anonymous volume that a project had before down": {
    tool: "up",
    mounts: ["anonymous volume"],
    steps: [
      { command: "deploy" },
      DRAIN,
      { command: "down" },
      { command: "deploy" },
      { command: "deploy", replicas: 2 },
    ],
    last: "deploy failed",
  },
  "a rollback changes no task while a slot waits for a drained node": {
    tool: "service",
    mounts: ["per-slot volume"],
    steps: [
      { command: "deploy" },
      { command: "down" },
      { command: "drain" },
      { command: "deploy", replicas: 2, isDetached: true },
      { command: "update", isDetached: true },
      { command: "roll back" },
    ],
    last: "roll back failed",
  },
  "a move avoids a node whose own copy of another volume is unusable": {
    tool: "service",
    mounts: ["anonymous volume", "named volume"],
    steps: [
      { command: "deploy" },
      { command: "drain with volumes" },
      { command: "declare" },
      { command: "activate" },
      { command: "scale", replicas: 2 },
      { command: "drain with volumes" },
    ],
    last: "drain with volumes succeeded",
  },
  "a detached deploy that would drop a copy is rejected, and not rolled back later": {
    tool: "up",
    mounts: ["bound file"],
    steps: [
      { command: "deploy" },
      { command: "declare" },
      { command: "scale", replicas: 2 },
      { command: "drain with volumes" },
      { command: "scale", replicas: 1, isDetached: true },
    ],
    last: "scale failed",
  },
  "a paused update does not excuse a replica that a later scale cannot start": {
    tool: "service",
    mounts: ["per-slot volume"],
    steps: [
      { command: "deploy" },
      { command: "bad update" },
      { command: "scale", replicas: 0 },
      { command: "drain" },
      { command: "scale", replicas: 2 },
    ],
    last: "scale failed",
  },
  "a scale does not fail for a slot that an earlier rollback was waiting for": {
    tool: "service",
    mounts: ["named volume"],
    steps: [
      { command: "deploy", replicas: 2 },
      { command: "down" },
      { command: "deploy", isDetached: true },
      { command: "update" },
      { command: "scale", replicas: 3 },
    ],
    last: "scale succeeded",
  },
  "a service scales up although a drain holds one of its tasks": {
    tool: "service",
    mounts: ["per-slot volume"],
    steps: [{ command: "deploy" }, DRAIN, { command: "scale", replicas: 2 }],
    last: "scale succeeded",
  },
  "a drain leaves a former home that is now on every node": {
    tool: "service",
    mounts: ["named volume"],
    steps: [
      { command: "deploy" },
      { command: "declare" },
      { command: "scale", replicas: 2 },
      { command: "drain with volumes" },
    ],
    last: "drain with volumes succeeded",
  },
};

for (const [name, { last, sharing = "per-node", ...sequence }] of Object.entries(CASES))
  test(name, async () => {
    using dir = mkdtempDisposableSync(join(realpathSync(tmpdir()), "everyday-"));
    const occurred = await play({ ...sequence, sharing }, new ModelTestbed(join(dir.path, "shop"), 1));
    assert.equal(occurred.filter((what) => /(succeeded|failed)$/.test(what))[sequence.steps.length - 1], last);
  });

test("a drain moves no volume if another cannot leave", async () => {
  using dir = mkdtempDisposableSync(join(realpathSync(tmpdir()), "everyday-"));
  const bed = new ModelTestbed(join(dir.path, "shop"), 1);
  const run = (line: string) => bed.tsswarm(line.split(" "));
  const [home = "", ...others] = bed.nodes;
  for (const node of others) await run(`node update --availability pause ${node}`);
  for (const [name, mount] of Object.entries({
    db: "src=data,dst=/data",
    files: "type=bind,src=/srv/files,dst=/files",
  }))
    assert.equal((await run(`service create --name ${name} --mount ${mount} tsswarm/demo:1`)).code, 0);
  for (const node of others) await run(`node update --availability active ${node}`);
  const { code, output } = await run(`node drain --wait --move-volumes ${home}`);
  assert.equal(code, 1);
  assert.match(output, /nothing was changed, because the drain would leave 1 volume behind\n.*\/srv\/files/);
  assert.equal((await run("service ps --format {{.Node}} db")).output.trim(), home);
});
