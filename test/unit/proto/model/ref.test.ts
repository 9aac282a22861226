// Tests that a full ID beats a name, which beats an ID prefix, wherever a ref is not resolved by the control API.

import assert from "node:assert/strict";
import { test } from "node:test";
import { updatedSpec } from "../../../../deploy/cli/service/update.ts";
import { type NetworkServiceDeps, findNetwork } from "../../../../deploy/daemon/services/network-lookup.ts";
import { capsules } from "../../../../manager/features/streams/capsules.ts";
import { findAttachable } from "../../../../manager/mechanisms/dispatcher/network/attachments.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import { CapsulesRequest } from "../../../../proto/gen/control.ts";
import { Capsule, StreamFrame } from "../../../../proto/gen/streams.ts";
import { FileReference } from "../../../../proto/gen/specs.ts";
import { webSpec } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { LOCAL, create, make, set, spec } from "../../../support/clusters/network-control.ts";

test("--secret-rm and --config-rm take an ID, a name or an ID prefix", () => {
  const files = Object.entries({ abc1: "first", abc2: "abc1", def3: "ab" }).map(([id, name]) =>
    FileReference.create({ id, name }),
  );
  const before = CONTAINER.set(webSpec(), { secrets: files, configs: files });
  for (const noun of ["secret", "config"] as const) {
    const left = (ref: string): string =>
      updatedSpec(before, { [`${noun}Rm`]: [ref] }, {})
        .task.container[`${noun}s`].map(({ id }) => id)
        .join();
    assert.equal(left("abc1"), "abc2,def3");
    assert.equal(left("ab"), "abc1,abc2");
    assert.equal(left("de"), "abc1,abc2");
    assert.throws(() => left("abc"), /abc is ambiguous \(first, abc1\)/);
  }
});

test("the ID of a network beats a cluster network and a local network that are named after it", async () => {
  const { control, store } = await set();
  const id = await make(control, "app", { attachable: true });
  await make(control, id, { attachable: true });
  assert.equal(findAttachable(store.view(), { nodeId: "n1", ref: id })?.name, "app");
  const local = [id, id.slice(0, 3)].map((name) => ({ id: `local-${name}`, spec: spec(name), createdAtMs: 0 }));
  const components = { localNetworks: { catalog: () => Promise.resolve({ list: () => local }) } };
  const deps = { control, components, role: () => "manager" } as unknown as NetworkServiceDeps;
  const found = async (ref: string): Promise<string> => (await findNetwork(deps, { ref, scope: "" }, LOCAL)).id;
  assert.equal(await found(id), id);
  assert.equal(await found(id.slice(0, 3)), `local-${id.slice(0, 3)}`);
  assert.equal(await found(id.slice(0, 4)), id);
});

test("the capsules of a service leave out those of a service whose ID begins with its name", async () => {
  const { control, store } = await set();
  await create(control, "db", {});
  async function* connect(): AsyncGenerator<StreamFrame> {
    for (const service of [{ serviceName: "db" }, { serviceName: "web", serviceId: "db12" }])
      yield await Promise.resolve(StreamFrame.create({ frame: { $case: "capsule", value: Capsule.create(service) } }));
  }
  const deps = { store, clock: new ManualClock(), streams: { connect } };
  const messages = await Array.fromAsync(capsules(deps, CapsulesRequest.create({ service: "db" }), LOCAL));
  assert.deepEqual(
    messages.flatMap((message) => message.capsules.map(({ capsule }) => capsule?.serviceName)),
    ["db"],
  );
});
