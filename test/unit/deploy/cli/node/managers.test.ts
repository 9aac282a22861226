// Tests manager logic in the daemon, CLI and lab without a cluster: the leave warning, role changes, backup files and
// lab plans.

import assert from "node:assert/strict";
import { mkdtemp, readFile, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { changeRoles } from "../../../../../deploy/cli/node/update.ts";
import { pipeBackup, writeBackup } from "../../../../../deploy/cli/system/backup-file.ts";
import { planLab } from "../../../../../deploy/lab/lab.ts";
import { leaveWarning } from "../../../../../deploy/daemon/membership/leave-cluster.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { Node, NodeDescription, NodeStatus } from "../../../../../proto/gen/objects.ts";
import { TunnelSupport } from "../../../../../proto/gen/tunnel.ts";
import { NodeRole, NodeSpec } from "../../../../../proto/gen/specs.ts";
import { bufferedText } from "../../../../support/buffered-text.ts";

/**
 * A manager group, given as whether each member is reachable, with this node first. `leads`: whether it has a leader.
 */
function group(answers: readonly boolean[], leads = true): Parameters<typeof leaveWarning>[0] {
  return {
    leader: leads ? { nodeId: "n0", addr: "10.0.0.1:2377" } : undefined,
    members: answers.map((isReachable, index) => ({
      nodeId: `n${index}`,
      addr: `10.0.0.${index + 1}:2377`,
      isSelf: index === 0,
      isLeader: leads && index === 0,
      isReachable,
      isLearner: false,
      version: "0.2.0",
    })),
  };
}

test("warns a leaving manager about the effect on the cluster", () => {
  assert.match(leaveWarning(group([true])), /Removing the last manager erases all current state of the swarm/);
  assert.doesNotMatch(leaveWarning(group([true, true, true])), /leaves|lose the consensus of/);
  assert.match(leaveWarning(group([true, true, true])), /participating as a manager\. The only way to restore a swarm/);
  assert.match(leaveWarning(group([true, true])), /leaves 1 managers out of 2\. Without a Raft quorum/);
  assert.match(leaveWarning(group([true, true, false])), /leaves 1 managers out of 3/);
  assert.doesNotMatch(leaveWarning(group([true, true, true, true, false])), /leaves/);
  assert.match(leaveWarning(group([true, false, false], false)), /may lose the consensus of your cluster/);
});

test("a lab has one to nine managers, named before its workers", () => {
  const plan = (managers: number): readonly string[] =>
    planLab({ name: "a", managers, workers: 1, nowMs: 0 }).nodes.map(({ name, role }) => `${name} ${role}`);
  assert.deepEqual(plan(3), ["m1 manager", "m2 manager", "m3 manager", "w1 worker"]);
  assert.throws(() => plan(0), { code: "InvalidArgument" });
  assert.throws(() => plan(10), { code: "InvalidArgument", message: /at most 9 managers/ });
});

interface Asked {
  readonly id: string;
  readonly role: NodeRole | undefined;
}

/** A CLI context with two nodes: manager `m` and worker `w`. `refusals` is the number of updates to reject. */
function command(
  refusal?: SwarmError,
  refusals = Infinity,
): { context: Context; asked: Asked[]; said: () => string; codes: number[] } {
  const nodes = new Map(
    [
      { id: "m", role: NodeRole.MANAGER },
      { id: "w", role: NodeRole.WORKER },
    ].map(({ id, role }) => [id, { ...Node.create({ id, role }), spec: NodeSpec.create({ role }) }]),
  );
  const asked: Asked[] = [];
  const codes: number[] = [];
  let refused = 0;
  const output = new PassThrough();
  const control = {
    getNode: ({ ref }: { readonly ref: string }) => {
      const node = nodes.get(ref);
      return node === undefined
        ? Promise.reject(new SwarmError("NotFound", `node ${ref} not found`))
        : Promise.resolve(node);
    },
    planNodeUpdate: () => Promise.resolve({ warnings: [] }),
    updateNode: ({ id, spec }: { readonly id: string; readonly spec: NodeSpec | undefined }) => {
      if (refusal !== undefined && (refused += 1) <= refusals) return Promise.reject(refusal);
      asked.push({ id, role: spec?.role });
      return Promise.resolve(Node.create({ id }));
    },
  };
  const context = {
    control: () => Promise.resolve(control),
    signal: new AbortController().signal,
    stdout: output,
    stderr: output,
    exit: (code: number) => codes.push(code),
  } as unknown as Context;
  return { context, asked, codes, said: () => bufferedText(output) };
}

test("promote and demote change roles with Docker's output, and continue past a rejected node", async () => {
  const promote = command();
  await changeRoles(promote.context, ["w", "nobody", "m"], "manager");
  assert.deepEqual(promote.asked, [{ id: "w", role: NodeRole.MANAGER }]);
  assert.deepEqual(promote.said().trim().split("\n"), [
    "Node w promoted to a manager in the swarm.",
    "Error response from daemon: node nobody not found",
    "Node m is already a manager.",
  ]);
  assert.deepEqual(promote.codes, [1]);
  const demote = command();
  await changeRoles(demote.context, ["m", "w"], "worker");
  assert.deepEqual(demote.asked, [{ id: "m", role: NodeRole.WORKER }]);
  assert.deepEqual(demote.said().trim().split("\n"), [
    "Manager m demoted in the swarm.",
    "Node m had the root CA's key as a manager. If others may have access to its disk, run `tsswarm swarm ca --rotate`.",
    "Node w is already a worker.",
  ]);
  const last = command(new SwarmError("FailedPrecondition", "attempting to demote the last manager of the swarm"));
  await changeRoles(last.context, ["m"], "worker");
  assert.match(last.said(), /Error response from daemon: attempting to demote the last manager/);
  assert.deepEqual(last.codes, [1]);
});

test("promoting a node behind NAT warns that it must be reachable", async () => {
  const { context, said } = command();
  const control = await context.control();
  const node = await control.getNode({ ref: "w" }, { signal: context.signal });
  const description = { ...NodeDescription.create(), tunnel: { ...TunnelSupport.create(), ownAddrs: ["192.168.1.2"] } };
  Object.assign(node, { description, status: NodeStatus.create({ addr: "203.0.113.9" }) });
  await changeRoles(context, ["w"], "manager");
  assert.match(said(), /^WARNING: w is behind NAT.*--advertise-addr PUBLIC-IP/);
});

test("retries a role change a limited number of times after a concurrent node update", async () => {
  const stale = new SwarmError("OutOfSequence", "update out of sequence");
  const promote = command(stale, 2);
  await changeRoles(promote.context, ["w"], "manager");
  assert.deepEqual(promote.asked, [{ id: "w", role: NodeRole.MANAGER }]);
  assert.equal(promote.said(), "Node w promoted to a manager in the swarm.\n");
  const never = command(stale);
  await changeRoles(never.context, ["w"], "manager");
  assert.match(never.said(), /update out of sequence/);
});

async function* pieces(parts: readonly string[], failure?: Error): AsyncGenerator<{ readonly chunk: Uint8Array }> {
  for (const part of parts) yield await Promise.resolve({ chunk: Buffer.from(part) });
  if (failure !== undefined) throw failure;
}

test("writes a backup file only when complete, readable only by its owner, and overwrites nothing", async () => {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-backup-"));
  try {
    const path = join(dir, "state");
    assert.equal(await writeBackup(path, () => pieces(["one ", "two"])), 7);
    assert.equal(await readFile(path, "utf8"), "one two");
    assert.equal((await stat(path)).mode & 0o777, 0o600);
    await assert.rejects(
      writeBackup(path, () => assert.fail("nothing is asked for when the name is taken")),
      { code: "AlreadyExists" },
    );
    const lost = new SwarmError("Unavailable", "the cluster has no leader");
    await assert.rejects(
      writeBackup(join(dir, "half"), () => pieces(["one"], lost)),
      lost,
    );
    await assert.rejects(
      writeBackup(join(dir, "no", "folder"), () => pieces([])),
      { code: "InvalidArgument", message: /cannot write the backup/ },
    );
    assert.deepEqual(await readdir(dir), ["state"]);
  } finally {
    await rm(dir, { recursive: true });
  }
});

test("writes a backup to a pipe, but not to a terminal", async () => {
  const output = new PassThrough();
  await pipeBackup(output, pieces(["one ", "two"]));
  assert.equal(bufferedText(output), "one two");
  const terminal = Object.assign(new PassThrough(), { isTTY: true });
  await assert.rejects(pipeBackup(terminal, pieces(["one"])), {
    code: "InvalidArgument",
    message: /redirect the output/,
  });
  assert.equal(terminal.read(), null);
});
