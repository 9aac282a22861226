// A service that an earlier release started on a named volume gets a home once the last manager is upgraded, although its worker is not.
// Until then nothing of level 3 is stored, and the upgraded cluster moves tasks as before until its operator chooses `wait`.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { VolumeCopy } from "../../../proto/gen/volumes.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { bound, eventually } from "../../cluster/support/timeouts.ts";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { type Command, MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "vols", before: "0.3.0", managers: 2, workers: 1 });
const { current, earlier, lab } = mixed;
const WAIT = ["--on-volume-unavailable", "wait"];

/** One replica that adds a line to a file in its volume at each start. */
async function create(by: Command, name: string, ...flags: readonly string[]): Promise<void> {
  const quick = ["--restart-delay", "100ms", "--stop-signal", "SIGKILL", "--update-monitor", "100ms"];
  const volume = ["--mount", `type=volume,source=${name}-data,target=/data`];
  const work = ["sh", "-c", "echo start >>/data/starts; touch /started; exec sleep 100000"];
  await by("m1", "service", "create", "-d", "--name", name, ...quick, ...volume, ...flags, DEMO, ...work);
  await lab.untilRunning(name, 1);
}

async function taskOf(service: string): Promise<NormalizedTask> {
  const [task] = await lab.untilRunning(service, 1);
  assert.ok(task !== undefined);
  return task;
}

/** Runs `cause` and waits until another task runs. Returns its node and the number of starts recorded in its volume. */
async function replaced(service: string, cause: (task: NormalizedTask) => unknown): Promise<readonly [string, number]> {
  const before = await taskOf(service);
  await cause(before);
  const [id, node] = await lab.until((view) => {
    const task = view.wanted(service).find(({ id, status }) => id !== before.id && status.state === TaskState.RUNNING);
    const hostname = view.nodes().find(({ id }) => id === task?.nodeId)?.description.hostname;
    return task === undefined || hostname === undefined ? undefined : ([task.id, hostname] as const);
  });
  const count = "until [ -e /started ]; do usleep 20000; done; wc -l </data/starts";
  return [node, Number(await current("m1", "exec", id, "sh", "-c", count))];
}

async function storedCopies(): Promise<readonly VolumeCopy[]> {
  const copies: VolumeCopy[] = [];
  const request = { kinds: ["volume"], serviceId: "", includePresent: true };
  for await (const { changes } of lab.control.watch(request, { signal: bound() })) {
    if (changes.length === 0) break;
    copies.push(...changes.flatMap(({ object }) => (object?.$case === "volume" ? object.value : [])));
  }
  return copies;
}

const policyOf = async (service: string): Promise<string> =>
  (await current("m1", "service", "inspect", "--format", "{{.InForce.OnVolumeUnavailable}}", service)).trim();

/** Drains the node of the service's task, which must keep running for lack of its volume elsewhere. */
async function staysInDrain(service: string, node: string): Promise<void> {
  const { id } = await taskOf(service);
  const drain = await lab.tsswarm("m1", ["node", "drain", "--wait", node]);
  assert.equal(drain.code, 1, drain.stdout);
  assert.ok((drain.stdout + drain.stderr).includes(`${service}-data`), drain.stdout + drain.stderr);
  const task = await lab.until((view) => view.task(id));
  assert.deepEqual([task.desiredState, task.status.state], [TaskState.RUNNING, TaskState.RUNNING]);
}

// Both start on the worker, and no constraint keeps them there.
for (const node of ["m1", "m2"]) await earlier("m1", "node", "update", "--availability", "pause", node);
for (const name of ["db", "cache"]) await create(earlier, name);
for (const node of ["m1", "m2"]) await earlier("m1", "node", "update", "--availability", "active", node);

test("while an older manager remains, the policy is rejected, no home is stored, and downgrade stays possible", async () => {
  await mixed.upgrade("m2");
  for (const leader of ["m1", "m2"]) {
    await mixed.lead(leader);
    for (const node of ["m1", "m2"]) {
      await assert.rejects(current(node, "swarm", "update", ...WAIT), /0\.3\.0 or later.*upgrade it first/);
      await assert.rejects(current(node, "service", "update", "-d", ...WAIT, "db"), /0\.3\.0 or later.*upgrade it/);
    }
  }
  await create(current, "late", "--constraint", "node.hostname==m2");
  lab.entryNode = "m2";
  assert.deepEqual(await storedCopies(), []);
  assert.ok((await lab.control.getCluster({}, { signal: bound() })).needsLevel < 3);
  await mixed.takeBack("m2");
  await earlier("m2", "service", "rm", "late");
});

test("once all managers are upgraded, the homes are derived from the tasks on the older worker", async () => {
  for (const node of ["m1", "m2"]) await mixed.upgrade(node);
  const homes = await eventually(
    async () => {
      const found = (await storedCopies()).filter(({ homeOf }) => homeOf.includes("db") || homeOf.includes("cache"));
      return found.length === 2 ? found : undefined;
    },
    () => "both homes are stored",
  );
  assert.deepEqual(homes.map(({ hostname, name }) => `${name} ${hostname}`).sort(), ["cache-data w1", "db-data w1"]);
  assert.equal(await lab.until((view) => view.node("w1")?.description.engineVersion), mixed.from.version);
  assert.equal((await lab.control.getCluster({}, { signal: bound() })).needsLevel, 3);
});

test("a crash and an update by the older CLI put the task back on its data", async () => {
  const crash = ({ status }: NormalizedTask): void => {
    const pid = status.container?.pid ?? 0;
    assert.ok(pid > 1);
    process.kill(pid, "SIGKILL");
  };
  assert.deepEqual(await replaced("db", crash), ["w1", 2]);
  const update = (): Promise<string> => earlier("m1", "service", "update", "-d", "--env-add", "A=1", "db");
  assert.deepEqual(await replaced("db", update), ["w1", 3]);
});

test("the upgraded cluster's policy is `empty`, and the older CLI preserves a service's own", async () => {
  await current("m1", "service", "update", "-d", ...WAIT, "db");
  await earlier("m1", "service", "update", "-d", "--label-add", "a=b", "db");
  assert.deepEqual([await policyOf("db"), await policyOf("cache")], ["wait", "empty"]);
  const [node, starts] = await replaced("cache", () => staysInDrain("db", "w1"));
  assert.deepEqual([node === "w1", starts], [false, 1]);
});

test("`swarm update` switches the cluster to `wait`, and the older CLI preserves that", async () => {
  await current("m1", "swarm", "update", ...WAIT);
  await earlier("m1", "swarm", "update", "--task-history-limit", "4");
  assert.equal(await policyOf("cache"), "wait");
  await staysInDrain("cache", (await taskOf("cache")).nodeId);
});

test("the worker keeps its data when it is upgraded last", async () => {
  await current("m1", "node", "update", "--availability", "active", "w1");
  await mixed.upgrade("w1");
  const update = (): Promise<string> => current("m1", "service", "update", "-d", "--force", "db");
  assert.deepEqual(await replaced("db", update), ["w1", 4]);
});
