// Tests how a bind of Docker's socket and host-gateway are resolved. The host's real sockets are not accessed.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withNodeNames } from "../../../../agent/container/node-names.ts";
import { requestOf } from "../../../../agent/task/request.ts";
import { Task } from "../../../../proto/gen/objects.ts";
import { ContainerSpec, Mount } from "../../../../proto/gen/specs.ts";
import { normalizeTask } from "../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";

const NAMES = { dockerSocket: "/run/ours.sock", hostGateway: () => Promise.resolve("192.0.2.1") };
const NODE = { hostname: "n1", platform: { architecture: "amd64", os: "linux" } };

function resolved(container: ContainerSpec, { hasDocker }: { readonly hasDocker: boolean }): Promise<ContainerSpec> {
  const request = requestOf(normalizeTask(Task.create({ id: "t1", spec: { container } })), NODE);
  return withNodeNames(request, NAMES, () => Promise.resolve(hasDocker));
}

test("a stack gets this daemon's socket, and a single service gets the host's Docker socket if there is one", async () => {
  const sources = ["/var/run/docker.sock", "//run/docker.sock", "/srv/docker.sock"];
  const single = {
    ...ContainerSpec.create(),
    mounts: sources.map((source) => Mount.create({ source, target: source })),
  };
  const bound = async (spec: ContainerSpec, hasDocker: boolean): Promise<readonly string[]> =>
    (await resolved(spec, { hasDocker })).mounts.map(({ source }) => source);
  const ours = ["/run/ours.sock", "/run/ours.sock", "/srv/docker.sock"];
  assert.deepEqual(await bound({ ...single, labels: { [STACK_LABEL]: "shop" } }, true), ours);
  assert.deepEqual(await bound(single, false), ours);
  assert.deepEqual(await bound(single, true), sources);
});

test("host-gateway resolves to a node address, and keeps a task off nodes that do not support it", async () => {
  const hosts: readonly string[] = ["host-gateway outside", "10.0.0.1 host-gateway"];
  const spec = await resolved(ContainerSpec.create({ hosts }), { hasDocker: false });
  assert.deepEqual(spec.hosts, ["192.0.2.1 outside", "10.0.0.1 host-gateway"]);
});
