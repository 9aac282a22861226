// Checks that this version reads the agent state of earlier releases: node identity, tasks and container resources.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CapsuleStore } from "../../../agent/task/capsule-store.ts";
import { readHealth } from "../../../agent/container/health/file.ts";
import { readRecord } from "../../../agent/container/record.ts";
import { readIdentity } from "../../../agent/identity/files.ts";
import { Journal } from "../../../agent/journal.ts";
import { ReservationFile } from "../../../agent/network/bridge/reservations.ts";
import { NetworkTableCopy } from "../../../agent/network/table/table.ts";
import { TableFile } from "../../../agent/network/table/table-file.ts";
import { readAddresses } from "../../../deploy/daemon/addresses/config.ts";
import { readExitFile } from "../../../native/container/exit-file.ts";
import { readLogs } from "../../../native/index.ts";
import { containerIdOf } from "../../../proto/base/container-id.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import type { Capsule } from "../../../proto/gen/streams.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { LEVEL_4_SERVICES, stateOf } from "../../releases/fixture.ts";
import { RELEASES } from "../../releases/releases.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const never = new AbortController().signal;
const clock = new ManualClock();

/** Returns the running task and the failed one. */
async function tasksIn(state: string): Promise<{ readonly web: NormalizedTask; readonly once: NormalizedTask }> {
  const tasks = await new Journal({ dir: `${state}/agent/journal`, logger }).load();
  const [once, web] = ["once", "web"].map((name) => tasks.find(({ serviceName }) => serviceName === name));
  assert.ok(web !== undefined && once !== undefined);
  return { web, once };
}

async function logOf(path: string): Promise<string> {
  let text = "";
  const all = {
    path,
    follow: false,
    tail: undefined,
    sinceMs: 0,
    stdout: true,
    stderr: true,
    clock,
    ended: () => true,
  };
  for await (const record of readLogs(all, never))
    if (record.kind === "line") text += Buffer.from(record.data).toString();
  return text;
}

for (const { commit: release, level } of RELEASES) {
  /** From level 2 on, the service `db` runs there too. */
  const services = ["once", "web", ...(level >= 2 ? ["db"] : []), ...(level >= 4 ? LEVEL_4_SERVICES : [])].sort();

  test(`reads the identity and address of a node of ${release}`, async (t) => {
    const state = await stateOf(t, release);
    const identity = await readIdentity(`${state}/node`);
    assert.deepEqual([identity?.info.role, identity?.managers], ["manager", ["10.77.0.11:2377"]]);
    const addresses = await readAddresses(`${state}/node`);
    const asked = level === 1 ? {} : { askedAddr: "10.77.0.11" };
    assert.deepEqual(addresses, {
      listenAddr: "0.0.0.0:2377",
      advertiseAddr: "10.77.0.11:2377",
      dataPathAddr: "",
      ...asked,
    });
  });

  test(`reads the tasks in the journal of ${release}, and their containers' settings`, async (t) => {
    const state = await stateOf(t, release);
    const { once, web } = await tasksIn(state);
    assert.deepEqual([web.serviceName, web.status.state], ["web", TaskState.RUNNING]);
    assert.deepEqual([once.serviceName, once.status.state], ["once", TaskState.FAILED]);
    assert.deepEqual(web.spec.container.env, ["COLOR=blue"]);
    const folder = `${state}/containers/${containerIdOf(web.id)}`;
    const record = await readRecord(folder);
    assert.ok(typeof record === "object");
    assert.deepEqual([record.taskId, record.made, record.stopSignal], [web.id, true, 15]);
    assert.deepEqual(
      record.ports.map((port) => [port.publishedPort, port.targetPort]),
      [[8081, 81]],
    );
    const health = await readHealth(folder);
    assert.deepEqual([health?.check.args, health?.check.intervalMs], [["/bin/sh", "-c", "true"], 1_000]);
    const id = containerIdOf(web.id);
    const log = level < 3 ? `${folder}/output.log` : `${state}/logs/${id}/${id}-json.log`;
    assert.equal(await logOf(log), "a line of the log");
    assert.equal(readExitFile(`${folder}/exit.json`), undefined);
    assert.equal(readExitFile(`${state}/containers/${containerIdOf(once.id)}/exit.json`)?.code, 3);
    const tasks = await new Journal({ dir: `${state}/agent/journal`, logger }).load();
    assert.deepEqual(tasks.map(({ serviceName }) => serviceName).sort(), services, "reading takes nothing away");
  });

  test(`reads how a task ended from the capsules of ${release}`, async (t) => {
    const dir = `${await stateOf(t, release)}/capsules`;
    const found: Capsule[] = [];
    const wanted = { service: "once", task: "", withLog: true };
    for await (const capsule of new CapsuleStore({ dir, clock, logger }).read(wanted)) found.push(capsule);
    const [capsule] = found;
    assert.deepEqual([found.length, capsule?.taskName, capsule?.exitCode], [1, "once.1", 3]);
    assert.equal(Buffer.from(capsule?.log[0]?.data ?? []).toString(), "no luck");
  });

  test(`reads the network addresses, ports and table of ${release}`, async (t) => {
    const state = await stateOf(t, release);
    const { web } = await tasksIn(state);
    const dir = `${state}/network`;
    const { reserved, subnet, subnetV6 } = await new ReservationFile({ dir, logger }).read();
    const [bridge, address] = level < 3 ? ["172.30.0.0/16", "172.30.0.2"] : ["10.57.240.0/20", "10.57.240.2"];
    assert.deepEqual([subnet, subnetV6], [bridge, "fd00:254:1::/64"]);
    const own = reserved.get(containerIdOf(web.id));
    assert.deepEqual([reserved.size, own?.address, own?.ports[0]?.publishedPort], [services.length - 1, address, 8081]);
    const message = await new TableFile({ dir, runDir: dir, clock, logger }).read();
    assert.ok(message !== undefined);
    const table = new NetworkTableCopy();
    table.take(message);
    const networks = [
      "app",
      "ingress",
      ...(level >= 2 ? ["open"] : []),
      ...(level >= 4 ? ["blog_default"] : []),
    ].sort();
    assert.deepEqual([...table.networks.values()].map(({ name }) => name).sort(), networks);
    assert.deepEqual(
      [table.nodes.size, table.services.size, table.endpoints.size],
      [2, level >= 4 ? 2 : 1, [2, 3, 3, 4][level - 1]],
    );
  });
}
