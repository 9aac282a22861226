// Debian's RabbitMQ from docs/examples/rabbitmq. Messages go into a quorum queue through the published management port.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { Machines } from "./support/machines.ts";
import { type Member, PeerCluster } from "./support/peer-cluster.ts";
import { runPeerScenario } from "./support/peer-scenario.ts";
import { IMAGE_CHANGES, rabbitmqArchive } from "./support/rabbitmq-image.ts";

const PASSWORD = "lab-password";
const NODES = [1, 2, 3].map((slot) => `rabbit@rabbit-${slot}`);
const QUEUE = "queues/%2f/ledger";

const archive = rabbitmqArchive();
const machines = await Machines.open({ name: "rabbit", release: process.env["TSSWARM_TEST_RELEASE"] });
const { lab } = machines;
let hasQueue = false;

/** Calls the published port of the member's node, so any member may answer. */
async function api<T>({ node }: Member, request: string, body?: object): Promise<T> {
  const [method = "", path = ""] = request.split(" ");
  const { code, stdout, stderr } = await lab.on(node, [
    ...["curl", "-sS", "--fail-with-body", "--noproxy", "*", "--max-time", "15", "--user", `admin:${PASSWORD}`],
    ...["--request", method, ...(body === undefined ? [] : ["--json", JSON.stringify(body)])],
    `http://${lab.address(node)}:15672/api/${path}`,
  ]);
  assert.equal(code, 0, `${request}: ${stdout}${stderr}`);
  return JSON.parse(stdout || "null") as T;
}

async function assertClustered(member: Member): Promise<void> {
  const nodes = await api<{ name: string; running: boolean; partitions?: string[] }[]>(member, "GET nodes");
  const joined = nodes.filter(({ running, partitions = [] }) => running && partitions.length === 0);
  assert.deepEqual(joined.map(({ name }) => name).toSorted(), NODES);
}

const cluster = new PeerCluster(machines, {
  name: "rabbitmq",
  archive,
  imageChanges: IMAGE_CHANGES,
  async write(member, payload) {
    if (!hasQueue) {
      await assertClustered(member);
      await api(member, `PUT ${QUEUE}`, { durable: true, arguments: { "x-queue-type": "quorum" } });
      hasQueue = true;
    }
    // The API answers after the queue has confirmed the message.
    const message = { routing_key: "ledger", properties: { delivery_mode: 2 }, payload, payload_encoding: "string" };
    assert.deepEqual(await api(member, "POST exchanges/%2f/amq.default/publish", message), { routed: true });
  },
  async read(member) {
    await assertClustered(member);
    const { online } = await api<{ online?: string[] }>(member, `GET ${QUEUE}`);
    assert.deepEqual(online?.toSorted(), NODES);
    const request = { count: 10_000, ackmode: "ack_requeue_true", encoding: "auto" };
    return (await api<{ payload: string }[]>(member, `POST ${QUEUE}/get`, request)).map(({ payload }) => payload);
  },
  // RabbitMQ 3.10.8 on Erlang 25.2 can hang at boot while a peer still holds its old connection, and cannot recover:
  // https://github.com/rabbitmq/rabbitmq-server/issues/6034
  async assertLost({ containerId, node }, lost) {
    const peers = await machines.run(["exec", containerId, "rabbitmqctl", "eval", "nodes()."], node);
    assert.match(peers, /rabbit@rabbit-/);
    assert.ok(!peers.includes(`rabbit@rabbit-${lost.slot}`), `still connected to ${peers}`);
  },
});

test("three RabbitMQ nodes find each other by host name and keep their messages", async () => {
  process.env["RABBITMQ_PASSWORD"] = PASSWORD;
  await writeFile(`${lab.scratch}/cookie`, "lab-cookie\n");
  await machines.run(["secret", "create", "erlang-cookie", `${lab.scratch}/cookie`]);
  await runPeerScenario(cluster);
});
