// Tests that a deployer execs in, and reads the logs and capsules of, only their own tasks.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { CapsulesRequest, LogsRequest } from "../../../../../../proto/gen/control.ts";
import { Mount, Mount_Type, NetworkAttachmentConfig, NodeRole } from "../../../../../../proto/gen/specs.ts";
import {
  Capsule,
  CopyOpen_Action,
  ExecOpen,
  type StreamFrame,
  type StreamOpen,
} from "../../../../../../proto/gen/streams.ts";
import { offerCapsule } from "../../../../../../proto/model/monitoring/capsules.ts";
import { lineRecord, lineSeries, listingRecord, listingSeries } from "../../../../../../proto/model/redis/logs.ts";
import { MemorySink } from "../../../../../support/agent/memory-sink.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { Bench, HOST_BIND, assertDenied, service } from "./support/bench.ts";

/** Returns the names of the services whose tasks were contacted. */
async function open(): Promise<{ readonly bench: Bench; readonly contacted: string[]; readonly redis: MemorySink }> {
  const bench = await Bench.open();
  const [contacted, redis] = [[] as string[], new MemorySink()];
  await bench.create(service({ logDriver: "redis" }));
  await bench.createAsAdmin(service(HOST_BIND, {}, { name: "shop_backup" }));
  bench.fake.settle();
  const connect = (_node: unknown, request: { readonly open: StreamOpen }): AsyncIterable<StreamFrame> => {
    contacted.push(bench.fake.view.tasks.get(request.open.taskId)?.serviceName ?? "");
    return Readable.from([]);
  };
  bench.deps = { redis, streams: { connect } };
  return { bench, contacted, redis };
}

function taskOf(bench: Bench, name: string): string {
  return bench.fake.running(bench.service(name).id)[0]?.id ?? assert.fail(`${name} does not run`);
}

test("exec and attach need a task that the user could have started", async () => {
  const { bench, contacted } = await open();
  const enter = (name: string, kind: StreamOpen["kind"]): Promise<unknown> => {
    const frame = { $case: "open", value: { taskId: taskOf(bench, name), kind } };
    return Array.fromAsync(bench.ci.exec(Readable.from([{ frame }]), LOCAL));
  };
  const command = { ...ExecOpen.create(), args: ["sh"] };
  const exec = { $case: "exec", value: command } as const;
  for (const kind of [exec, { $case: "attach", value: { stdin: true } } as const]) {
    await assert.rejects(enter("bank_db", kind), { code: "NotFound" });
    await assertDenied(enter("shop_backup", kind), /may not enter task shop_backup.1:\n.*bind=\/srv/);
    await enter("shop_web", kind);
  }
  await assertDenied(enter("shop_web", { ...exec, value: { ...command, privileged: true } }), /--privileged requires/);
  bench.allow("bind=/srv");
  await enter("shop_backup", exec);
  bench.limit({ requireUserns: true });
  await assertDenied(enter("shop_web", exec), /it has no user namespace/);
  for (const id of ["n1", "n2", "n3"])
    bench.fake.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, role: NodeRole.MANAGER } }));
  bench.limit({ excludeManagers: true });
  await assertDenied(enter("shop_web", exec), /runs on a manager/);
  assert.deepEqual(contacted, ["shop_web", "shop_web", "shop_backup"]);
});

const COPY = { $case: "copy", value: { action: CopyOpen_Action.WRITE, path: "/", keepOwners: false } } as const;
const FORWARD = { $case: "forward", value: { ports: [80], user: "" } } as const;

for (const [call, kind] of [
  ["copyFiles", COPY],
  ["portForward", FORWARD],
] as const)
  test(`${call} has the checks of exec`, async () => {
    const { bench, contacted } = await open();
    const enter = (name: string, rpc: typeof call | "exec" = call): Promise<unknown> => {
      const frame = { $case: "open", value: { taskId: taskOf(bench, name), kind } };
      return Array.fromAsync(bench.ci[rpc](Readable.from([{ frame }]), LOCAL));
    };
    const setNodes = (engineVersion: string, role: NodeRole = NodeRole.WORKER): void => {
      for (const id of ["n1", "n2", "n3"])
        bench.fake.changeNode(id, (node) => ({
          ...node,
          spec: { ...node.spec, role },
          description: { ...node.description, engineVersion },
        }));
    };
    await bench.createAsAdmin(
      service({}, { networks: [NetworkAttachmentConfig.create({ target: "host" })] }, { name: "shop_host" }),
    );
    await bench.create(
      service({ mounts: [Mount.create({ type: Mount_Type.TMPFS, target: "/t" })] }, {}, { name: "shop_tmp" }),
    );
    bench.fake.settle();
    setNodes("0.4.0");
    await assert.rejects(enter("shop_web", "exec"), { code: "InvalidArgument" });
    await assert.rejects(enter("bank_db"), { code: "NotFound" });
    bench.allow("service=bank_db");
    await assertDenied(enter("bank_db"), /no access to stack bank/);
    bench.allow();
    await assertDenied(enter("shop_backup"), /bind=\/srv/);
    await assertDenied(enter("shop_host"), /network=host/);
    await enter("shop_tmp");
    bench.limit({ memoryBytes: 2 ** 30 });
    await enter("shop_web");
    if (kind === COPY) await assertDenied(enter("shop_tmp"), /tmpfs mounts can hold more than its memory limit/);
    bench.limit({ requireUserns: true });
    await assertDenied(enter("shop_web"), /it has no user namespace/);
    setNodes("0.4.0", NodeRole.MANAGER);
    bench.limit({ excludeManagers: true });
    await assertDenied(enter("shop_web"), /runs on a manager/);
    assert.deepEqual(contacted, ["shop_tmp", "shop_web"]);
  });

test("logs come only from the user's stacks, also from Redis under a name that was reused", async () => {
  const { bench, contacted, redis } = await open();
  for (const serviceName of ["shop_web", "shop_gone"])
    for (const stack of ["shop", "bank", undefined]) {
      const id = `${serviceName}-${stack}`;
      redis.offer(
        listingSeries(serviceName),
        listingRecord({ id, serviceName, stack, slot: 1, nodeId: "n1", nodeName: "n1" }, 1),
      );
      redis.offer(
        lineSeries(id),
        lineRecord({ number: 1, atUs: 1_000, data: Buffer.from("x"), stderr: false, partial: false }, 1),
      );
    }
  const read = async (selector: Partial<LogsRequest>): Promise<readonly string[]> => {
    const messages = await Array.fromAsync(
      bench.ci.logs({ ...LogsRequest.create({ stdout: true }), ...selector }, LOCAL),
    );
    return messages.flatMap(({ lines }) => lines.map(({ taskId }) => taskId));
  };
  await assert.rejects(read({ serviceRef: "bank_db" }), { code: "NotFound" });
  bench.allow("service=bank_db");
  await assertDenied(read({ serviceRef: "bank_db" }), /no access to stack bank/);
  await assertDenied(read({ serviceRef: "bank_db", search: { text: "x", untilMs: 0 } }), /no access to stack bank/);
  await assertDenied(
    read({ taskRefs: [taskOf(bench, "shop_web"), taskOf(bench, "bank_db")] }),
    /no access to stack bank/,
  );
  assert.deepEqual(contacted, []);
  assert.deepEqual(await read({ serviceRef: "shop_web" }), ["shop_web-shop"]);
  assert.deepEqual(await read({ serviceRef: "shop_gone.1" }), ["shop_gone-shop"]);
  await read({ taskRefs: [taskOf(bench, "shop_backup")] });
  assert.deepEqual(new Set(contacted), new Set(["shop_web", "shop_backup"]));
});

test("capsules come only from the user's stacks", async () => {
  const { bench, redis } = await open();
  const capsules = {
    own: { serviceId: bench.service("shop_web").id },
    removed: { serviceId: "gone", stack: "shop" },
    theirs: { serviceId: bench.service("bank_db").id, stack: "shop" },
    unknown: { serviceId: "gone", serviceName: "shop_web" },
  };
  for (const [taskId, fields] of Object.entries(capsules))
    offerCapsule(redis, {
      nodeId: "n1",
      nodeName: "n1",
      capsule: { ...Capsule.create({ taskId, endedAtMs: 1 }), ...fields },
    });
  const read = (name: string): ReturnType<typeof bench.ci.capsules> =>
    bench.ci.capsules(CapsulesRequest.create({ service: name }), LOCAL);
  const found = (await Array.fromAsync(read(""))).flatMap((message) => message.capsules);
  assert.deepEqual(found.map(({ capsule }) => capsule?.taskId).sort(), ["own", "removed"]);
  bench.allow("service=bank_db");
  await assertDenied(Array.fromAsync(read("bank_db")), /no access to stack bank/);
});
