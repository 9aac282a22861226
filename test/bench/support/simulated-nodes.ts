// A process that joins simulated workers to a cluster: `simulated-nodes.ts MANAGER:PORT COUNT`, with the join token on
// standard input. They have real certificates and sessions, report every task as running, and answer requests for stats.

import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { newKeyAndRequest } from "../../../agent/identity/csr.ts";
import { Streams } from "../../../agent/streams.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { IssueNodeCertificateRequest, NodeCaService } from "../../../proto/gen/ca.ts";
import { DispatcherService } from "../../../proto/gen/dispatcher.ts";
import { Figures } from "../../../proto/gen/figures.ts";
import { NodeDescription, TaskStatus } from "../../../proto/gen/objects.ts";
import { StreamExit, type StreamFrame } from "../../../proto/gen/streams.ts";
import { LEVEL, VERSION } from "../../../proto/model/levels.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { clientCredentials, uncheckedCredentials } from "../../../proto/rpc/tls.ts";

type Dispatcher = Client<typeof DispatcherService>;

const GIB = 2 ** 30;
const [address = "", count = "0"] = process.argv.slice(2);
const token = await text(process.stdin);
const options = { signal: new AbortController().signal };

async function join(): Promise<Dispatcher> {
  const { csrPem, keyPem } = await newKeyAndRequest();
  const request = IssueNodeCertificateRequest.create({ csrPem: Buffer.from(csrPem), token, level: LEVEL });
  const channel = tlsChannel(address, uncheckedCredentials());
  const issued = await createClient(NodeCaService, channel).issueNodeCertificate(request, options);
  channel.close();
  const [certPem, caPem] = [Buffer.from(issued.certificatePem), Buffer.from(issued.caCertificatePem)];
  const credentials = clientCredentials({ keyPem, certPem: certPem.toString(), caPem: caPem.toString() });
  return createClient(DispatcherService, tlsChannel(address, credentials));
}

async function* stats(): AsyncGenerator<StreamFrame> {
  const node = { cpus: Math.random() * 16, cpusTotal: 16, memoryBytes: 20 * GIB, memoryLimitBytes: 64 * GIB };
  yield { frame: { $case: "figures", value: Figures.create({ atMs: Date.now(), count: 1, node }) } };
  yield await Promise.resolve({ frame: { $case: "exit", value: StreamExit.create() } } as const);
}

async function sendHeartbeats(client: Dispatcher, sessionId: string): Promise<never> {
  for (;;) await sleep((await client.heartbeat({ sessionId }, options)).periodMs);
}

async function runTasks(client: Dispatcher, sessionId: string): Promise<void> {
  for await (const { changes } of client.assignments({ sessionId }, options)) {
    const status = TaskStatus.create({ state: TaskState.RUNNING, atMs: Date.now() });
    const updates = changes.flatMap(({ item }) =>
      item?.$case === "task" && item.value.status?.state === TaskState.ASSIGNED
        ? { taskId: item.value.id, status }
        : [],
    );
    if (updates.length > 0) await client.updateTaskStatus({ sessionId, updates }, options);
  }
}

/** Any failure ends the process, and with it the benchmark. */
async function run(client: Dispatcher, hostname: string): Promise<void> {
  const description = NodeDescription.create({
    engineVersion: VERSION,
    hostname,
    platform: { os: "linux", architecture: "x86_64" },
    resources: { nanoCpus: 16e9, memoryBytes: 64 * GIB },
  });
  const streams = new Streams({ client, worker: { stream: stats }, logger: silentLogger, ...options });
  let work: Promise<unknown> | undefined;
  for await (const { sessionId, streams: requests } of client.session({ description, sessionId: "" }, options)) {
    work ??= Promise.all([sendHeartbeats(client, sessionId), runTasks(client, sessionId)]);
    for (const request of requests) streams.open(request);
  }
  await work;
}

for (let index = 1; index <= Number(count); index += 1) void run(await join(), `node-${index}`);
