// Tests the agent's session against a fake manager: registration, heartbeats, sequence numbers, failures and streams.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Agent, type AgentOptions } from "../../../agent/agent.ts";
import { NetworkTableCopy } from "../../../agent/network/table/table.ts";
import { aborted } from "../../../proto/base/abort.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { NodeEntry } from "../../../proto/gen/networks.ts";
import { Node, NodeDescription } from "../../../proto/gen/objects.ts";
import type { StreamOpen } from "../../../proto/gen/streams.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { spinUntil } from "../../support/time/spin-until.ts";
import { FakeExecutor, FakeMachine } from "../../support/agent/fake-executor.ts";
import { FakeManager } from "../../support/agent/fake-manager.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { makeTask, taskId } from "../../support/fixtures/tasks.ts";

interface World {
  readonly agent: Agent;
  readonly dir: string;
  readonly clock: ManualClock;
  readonly machine: FakeMachine;
  readonly executor: FakeExecutor;
  readonly managers: Readonly<Record<string, FakeManager>>;
  /** Addresses that were dialled, in order. */
  readonly dialled: string[];
  readonly manager: FakeManager;
}

async function withAgent(
  body: (world: World) => Promise<void>,
  addresses: readonly string[] = ["m1:2377"],
  options: Partial<AgentOptions> = {},
): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-agent-"));
  const managers = Object.fromEntries(addresses.map((address) => [address, new FakeManager()]));
  const machine = new FakeMachine();
  const executor = new FakeExecutor(machine);
  const clock = new ManualClock();
  const dialled: string[] = [];
  const agent = new Agent({
    dir,
    managers: addresses,
    dial: (address) => {
      dialled.push(address);
      const manager = managers[address];
      assert.ok(manager !== undefined);
      return {
        client: manager.client,
        nextLeader: (_term, signal) => manager.nextLeader(signal),
        close: () => undefined,
      };
    },
    executor,
    clock,
    random: seededRandom(7),
    logger: silentLogger,
    ...options,
  });
  const abort = new AbortController();
  const run = agent.run(abort.signal);
  try {
    const manager = managers[addresses[0] ?? ""];
    assert.ok(manager !== undefined);
    await body({ agent, dir, clock, machine, executor, managers, dialled, manager });
  } finally {
    abort.abort(new SwarmError("Cancelled", "the test is over"));
    await run;
    await rm(dir, { recursive: true, force: true });
  }
  assert.equal(clock.pending, 0);
}

const stateOf = (manager: FakeManager, name: string): TaskState | undefined =>
  manager.statuses.get(taskId(name))?.state;

test("an agent registers, sends heartbeats at the manager's interval, accepts tasks and reports their status", async () => {
  await withAgent(async ({ agent, clock, manager }) => {
    await spinUntil(() => manager.beats.length === 1);
    assert.equal(manager.sessions[0]?.description?.hostname, "w1");
    assert.equal(manager.sessions[0].sessionId, "");
    await clock.advance(5_000);
    assert.deepEqual(manager.beats, ["s1", "s1"]);
    manager.assignAll(makeTask("t1"));
    manager.assign({ updated: [makeTask("t2")] });
    await spinUntil(() => agent.counts().running === 2);
    await clock.advance(200);
    assert.equal(stateOf(manager, "t1"), TaskState.RUNNING);
    assert.equal(stateOf(manager, "t2"), TaskState.RUNNING);
    manager.assign({ removed: [taskId("t1")] });
    await spinUntil(() => agent.counts().tasks === 1);
    assert.equal(agent.connection.kind, "connected");
  });
});

test("a gap in the sequence starts a new session, and the complete set repairs the state", async () => {
  await withAgent(async ({ agent, clock, manager }) => {
    manager.assignAll(makeTask("t1"));
    await spinUntil(() => agent.counts().running === 1);
    manager.assign({ updated: [makeTask("t2")], skip: true });
    await spinUntil(() => agent.connection.kind === "connecting");
    assert.equal(agent.counts().tasks, 1);
    manager.drop();
    await clock.advance(1_000);
    await spinUntil(() => manager.sessions.length === 2);
    manager.assignAll(makeTask("t1"), makeTask("t2"));
    await spinUntil(() => agent.counts().running === 2);
  });
});

test("tasks keep running while the manager is down, and it gets all updates when it returns", async () => {
  await withAgent(async ({ agent, clock, machine, manager }) => {
    manager.assignAll(makeTask("t1"), makeTask("t2"));
    await spinUntil(() => agent.counts().running === 2);
    await clock.advance(200);
    manager.down = new SwarmError("Unavailable", "Cannot connect to m1:2377");
    manager.drop();
    await spinUntil(() => agent.connection.kind === "connecting");
    machine.exit(taskId("t1"), { code: 1 });
    await clock.advance(60_000);
    assert.equal(agent.counts().running, 1);
    assert.deepEqual(agent.connection, { kind: "connecting", error: "Cannot connect to m1:2377" });
    const tries = manager.sessions.length;
    assert.ok(tries >= 8 && tries <= 30, `${tries} tries in a minute`);
    manager.down = undefined;
    manager.batches.length = 0;
    await clock.advance(8_000);
    await spinUntil(() => agent.connection.kind === "connected");
    manager.assignAll(makeTask("t1"), makeTask("t2"));
    await clock.advance(200);
    assert.equal(stateOf(manager, "t1"), TaskState.FAILED);
    assert.equal(stateOf(manager, "t2"), TaskState.RUNNING);
  });
});

test("an agent fails over to another manager", async () => {
  await withAgent(
    async ({ agent, clock, managers, dialled }) => {
      await spinUntil(() => agent.connection.kind === "connected");
      const first = dialled[0] ?? "";
      const manager = managers[first];
      assert.ok(manager !== undefined);
      manager.down = new SwarmError("Unavailable", "gone");
      manager.drop();
      await spinUntil(() => agent.connection.kind === "connecting");
      await clock.advance(8_000);
      await spinUntil(() => agent.connection.kind === "connected");
      assert.notEqual(dialled.at(-1), first);
    },
    ["m1:2377", "m2:2377"],
  );
});

test("an agent that is redirected to the leader dials it immediately", async () => {
  await withAgent(
    async ({ agent, clock, managers, dialled }) => {
      const leader = managers["m3:2377"];
      assert.ok(leader !== undefined);
      const all = ["m1:2377", "m2:2377", "m3:2377"];
      for (const address of ["m1:2377", "m2:2377"]) {
        const manager = managers[address];
        assert.ok(manager !== undefined);
        manager.redirect = { leaderAddr: "m3:2377", managers: all };
      }
      await spinUntil(() => leader.beats.length === 1);
      assert.deepEqual(agent.connection, { kind: "connected", manager: "m3:2377" });
      assert.deepEqual([...agent.managers].sort(), all);
      leader.down = new SwarmError("Unavailable", "gone");
      leader.drop();
      await spinUntil(() => agent.connection.kind === "connecting");
      const next = managers["m1:2377"];
      assert.ok(next !== undefined && managers["m2:2377"] !== undefined);
      next.redirect = undefined;
      managers["m2:2377"].redirect = { leaderAddr: "m1:2377", managers: all };
      await clock.advance(1_000);
      await spinUntil(() => next.beats.length > 0);
      assert.equal(dialled.at(-1), "m1:2377");
    },
    ["m1:2377", "m2:2377", "m3:2377"],
  );
});

test("an agent dials immediately when it learns that a manager is starting", async () => {
  await withAgent(async ({ agent, clock, dialled, manager }) => {
    await spinUntil(() => agent.connection.kind === "connected");
    manager.down = new SwarmError("Unavailable", "gone");
    manager.drop();
    await spinUntil(() => agent.connection.kind === "connecting");
    await clock.advance(60_000);
    const before = dialled.length;
    manager.down = undefined;
    agent.dialNext("m1:2377");
    await spinUntil(() => agent.connection.kind === "connected");
    assert.equal(dialled.length, before + 1);
  });
});

test("an agent leaves a leader that has gone silent as soon as another manager reports an election", async () => {
  const addresses = ["m1:2377", "m2:2377", "m3:2377"];
  await withAgent(async ({ agent, clock, managers }) => {
    const current = (): string => (agent.connection.kind === "connected" ? agent.connection.manager : "");
    await spinUntil(() => current() !== "");
    for (let term = 1; term <= 10; term += 1) {
      const [witness = "", successor = ""] = addresses.filter((address) => address !== current());
      managers[current()]?.say({ managers: addresses, term });
      await spinUntil(() => agent.managers.length === 3);
      await clock.advance(100);
      await spinUntil(() => managers[witness]?.electionWaiters.length === 1);
      managers[current()]?.dropUnnoticed();
      managers[witness]?.electionWaiters[0]?.(successor);
      await spinUntil(() => current() === successor);
      assert.deepEqual(
        Object.values(managers).flatMap(({ electionWaiters }) => electionWaiters),
        [],
      );
    }
  }, addresses);
});

test("an agent backs off when managers redirect it to each other", async () => {
  await withAgent(
    async ({ clock, managers, dialled }) => {
      const [one, two] = [managers["m1:2377"], managers["m2:2377"]];
      assert.ok(one !== undefined && two !== undefined);
      one.redirect = { leaderAddr: "m2:2377", managers: [] };
      two.redirect = { leaderAddr: "m1:2377", managers: [] };
      await spinUntil(() => dialled.length === 4);
      await clock.advance(60_000);
      assert.ok(dialled.length >= 8 && dialled.length <= 120, `${dialled.length} dials in a minute`);
      one.redirect = undefined;
      await clock.advance(8_000);
      await spinUntil(() => one.beats.length > 0);
    },
    ["m1:2377", "m2:2377"],
  );
});

for (const [isConnected, seconds] of [
  [false, 5],
  [true, 62],
] as const)
  test(`one of 1,000 nodes waits ${seconds} s for a manager that has ${isConnected ? "" : "not "}accepted its connection`, async () => {
    const table = new NetworkTableCopy();
    table.nodes = new Map(Array.from({ length: 1_000 }, (_, index) => [`n${index}`, NodeEntry.create()]));
    const calls: AbortSignal[] = [];
    const session: FakeManager["client"]["session"] = async function* (_request, { signal }) {
      calls.push(signal);
      yield* await aborted(signal).then(() => []);
    };
    const link = { client: { ...new FakeManager().client, session }, isConnected: () => isConnected, close: () => {} };
    const networks = { table, take: () => Promise.resolve(undefined), connect: () => undefined };
    await withAgent(
      async ({ clock }) => {
        await spinUntil(() => calls.length === 1);
        await clock.advance(seconds * 1_000 - 1);
        assert.equal(calls[0]?.aborted, false);
        await clock.advance(1);
        await spinUntil(() => calls[0]?.aborted === true);
      },
      ["m1:2377"],
      { dial: () => link, networks },
    );
  });

test("a rejected status ends the session and is resent by the next one", async () => {
  await withAgent(async ({ agent, clock, manager }) => {
    manager.refuseStatuses = new SwarmError("Unavailable", "no leader");
    manager.assignAll(makeTask("t1"));
    await spinUntil(() => agent.connection.kind === "connecting" && agent.connection.error === "no leader");
    manager.refuseStatuses = undefined;
    manager.drop();
    await clock.advance(1_000);
    await spinUntil(() => stateOf(manager, "t1") === TaskState.RUNNING);
  });
});

test("a changed node description is sent within the same session", async () => {
  await withAgent(async ({ clock, executor, manager }) => {
    await spinUntil(() => manager.beats.length > 0);
    await clock.advance(40_000);
    assert.equal(manager.sessions.length, 1);
    executor.description = NodeDescription.create({ hostname: "w1", kernelVersion: "6.2" });
    await clock.advance(20_000);
    await spinUntil(() => manager.sessions.length === 2);
    assert.equal(manager.sessions[1]?.sessionId, "s1");
    assert.equal(manager.sessions[1].description?.kernelVersion, "6.2");
  });
});

test("a disk that fills up is reported within a second", async () => {
  await withAgent(async ({ clock, executor, manager }) => {
    await spinUntil(() => manager.beats.length > 0);
    executor.description = { ...executor.description, diskNearlyFull: true };
    await clock.advance(1_000);
    await spinUntil(() => manager.sessions.length === 2);
    assert.equal(manager.sessions.at(-1)?.description?.diskNearlyFull, true);
  });
});

test("adopts the manager list and its own node object, and stores the list on disk", async () => {
  await withAgent(async ({ agent, dir, manager }) => {
    await spinUntil(() => agent.connection.kind === "connected");
    manager.say({ managers: ["m1:2377", "m2:2377"], node: Node.create({ id: "n1" }) });
    await spinUntil(() => agent.node?.id === "n1");
    await spinUntil(() => agent.managers.length === 2);
    manager.say({ managers: [] });
    manager.say({ managers: ["m1:2377", "m2:2377", "m3:2377"] });
    await spinUntil(() => agent.managers.length === 3);
    // A manager that advertises a wrong address is still remembered by the one where it responded.
    manager.say({ managers: ["wrong:2377"] });
    await spinUntil(() => agent.managers.includes("wrong:2377"));
    assert.deepEqual([...agent.managers].sort(), ["m1:2377", "wrong:2377"]);
    await spinUntil(() => agent.connection.kind === "connected");
    const kept = JSON.parse(await readFile(join(dir, "managers.json"), "utf8")) as unknown;
    assert.ok(typeof kept === "object" && kept !== null && "managers" in kept);
  });
});

const exec = (name: string): StreamOpen => ({
  taskId: taskId(name),
  kind: {
    $case: "exec",
    value: { args: ["cat"], env: [], dir: "", user: "", tty: false, stdin: true, size: undefined, privileged: false },
  },
});

test("a requested stream is opened once and connected to its task", async () => {
  await withAgent(async ({ agent, manager }) => {
    manager.assignAll(makeTask("t1"));
    await spinUntil(() => agent.counts().running === 1);
    manager.say({ streams: [{ streamId: "x1", open: exec("t1") }] });
    manager.say({ streams: [{ streamId: "x1", open: exec("t1") }] });
    const live = new AbortController().signal;
    await manager.input.put({ frame: { $case: "stdin", value: Buffer.from("hello") } }, live);
    await manager.input.put({ frame: { $case: "stdinClosed", value: {} } }, live);
    await spinUntil(() => manager.frames.get("x1")?.at(-1)?.frame?.$case === "exit");
    assert.deepEqual(
      manager.frames.get("x1")?.map(({ frame }) => frame?.$case),
      ["accept", "started", "stdout", "exit"],
    );
  });
});

test("a stream for an unknown task ends with an error that explains this", async () => {
  await withAgent(async ({ agent, manager }) => {
    await spinUntil(() => agent.connection.kind === "connected");
    manager.say({ streams: [{ streamId: "x2", open: exec("t9") }] });
    await spinUntil(() => manager.frames.get("x2")?.length === 2);
    const last = manager.frames.get("x2")?.at(-1)?.frame;
    assert.ok(last?.$case === "error");
    assert.equal(last.value.code, "NotFound");
    assert.match(last.value.message, /is not on this node/);
  });
});

test("leaving stops and removes every task before notifying the manager, and starts no more sessions", async () => {
  await withAgent(async ({ agent, clock, machine, manager }) => {
    manager.assignAll(makeTask("t1"), makeTask("t2"));
    await spinUntil(() => agent.counts().running === 2);
    // The managers replace its tasks as soon as they are notified, and no task may run twice.
    let left = NaN;
    manager.onFarewell = () => void (left = machine.containers.size);
    await agent.leave(AbortSignal.timeout(5_000));
    assert.equal(left, 0);
    await clock.advance(60_000);
    assert.equal(manager.sessions.length, 1);
    assert.equal(manager.farewells, 1);
  });
});

test("a node is a fallback router only while heartbeat responses say so", async () => {
  await withAgent(async ({ agent, clock, manager }) => {
    await spinUntil(() => manager.beats.length === 1);
    for (const value of [true, undefined]) {
      manager.isFallbackRouter = value;
      await clock.advance(5_000);
      assert.equal(agent.isFallbackRouter, value === true);
    }
  });
});
