// Runs clustered software through a rolling update under writes, a node restart, and a restart of all nodes. After each
// step every member must be in one cluster of three and return every acknowledged value.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { errorText } from "../../../proto/base/errors.ts";
import type { Member, PeerCluster } from "./peer-cluster.ts";

const RETRY_MS = 1_000;
const RECOVERY_MS_MAX = 180_000;

export async function runPeerScenario(cluster: PeerCluster): Promise<void> {
  const { machines, software } = cluster;
  const acknowledged: string[] = [];
  let attempts = 0;
  const write = async (member: Member): Promise<void> => {
    const value = `value-${attempts++}`;
    await software.write(member, value);
    acknowledged.push(value);
  };

  /** Runs the action, and then writes and reads through every member. */
  const step = async (title: string, action: () => Promise<void>): Promise<readonly Member[]> => {
    const startMs = performance.now();
    try {
      await action();
      await machines.untilHealthy();
      const members = await retry(() => cluster.members());
      for (const member of members) await retry(() => write(member));
      for (const member of members) {
        const stored = new Set(await retry(() => software.read(member)));
        assert.deepEqual(
          acknowledged.filter((value) => !stored.has(value)),
          [],
          `member ${member.slot} lacks values`,
        );
      }
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
      console.log(`${title}: ${seconds} s, on ${nodesOf(members).join(" ")}, ${acknowledged.length} values`);
      return members;
    } catch (error) {
      return assert.fail(`${software.name}, ${title}: ${errorText(error)}\n\n${await cluster.describe()}`);
    }
  };

  const first = await step("first deploy", () => cluster.deploy());

  const updated = await step("rolling update", async () => {
    const done = new AbortController();
    const writing = (async (): Promise<void> => {
      while (!done.signal.aborted) {
        const members = await cluster.running();
        // A write to the member that is being replaced may fail. It is then not acknowledged.
        await Promise.allSettled([...members.map(write), setTimeout(RETRY_MS)]);
        assert.ok(members.length >= 2, "the update left fewer than two members running");
      }
    })();
    await Promise.all([cluster.deploy().finally(() => done.abort()), writing]);
  });
  assertReplaced({ before: first, after: updated }, nodesOf(first));

  const [lost = assert.fail("no member"), ...others] = updated;
  const restarted = await step("restart of one node", async () => {
    await machines.powerOff([lost.node]);
    await machines.untilDown(lost.node);
    for (const member of others) await retry(() => write(member));
    for (const member of others) await retry(async () => software.assertLost?.(member, lost));
    await machines.start(lost.node);
    // The old task counts as running until its node has reported the loss of the container.
    await retry(async () => assertReplaced({ before: updated, after: await cluster.members() }, [lost.node]));
  });
  assertReplaced({ before: updated, after: restarted }, [lost.node]);

  const last = await step("restart of all nodes", async () => {
    await machines.powerOff(machines.names);
    await Promise.all(machines.names.map((node) => machines.start(node)));
    await retry(async () => assertReplaced({ before: restarted, after: await cluster.members() }, nodesOf(first)));
  });
  assert.deepEqual(nodesOf(last), nodesOf(first));
}

/** Exactly the members on these nodes have new containers, and every slot is still on the node that has its data. */
function assertReplaced(
  { before, after }: Readonly<Record<"before" | "after", readonly Member[]>>,
  nodes: readonly string[],
): void {
  assert.deepEqual(nodesOf(after), nodesOf(before));
  assert.deepEqual(nodesOf(after.filter(({ containerId }, at) => containerId !== before[at]?.containerId)), nodes);
}

function nodesOf(members: readonly Member[]): readonly string[] {
  return members.map(({ node }) => node);
}

async function retry<T>(action: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + RECOVERY_MS_MAX;
  for (;;) {
    try {
      return await action();
    } catch (error) {
      if (performance.now() > endMs) throw error;
    }
    await setTimeout(RETRY_MS);
  }
}
