// Checks that network components that apply the leader's table incrementally end in the same state as those that see
// only the final table.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { AddressDirectory } from "../../../../agent/network/direct/address-directory.ts";
import { NameIndex } from "../../../../agent/network/dns/name-index.ts";
import { namesOf } from "../../../../agent/network/dns/records.ts";
import { findName } from "../../../../agent/network/dns/network-names.ts";
import { MeshChangeFilter } from "../../../../agent/network/mesh/change-filter.ts";
import { planMesh } from "../../../../agent/network/mesh/plan.ts";
import { OverlayPlanner } from "../../../../agent/network/overlay/planner.ts";
import { NO_CHANGES } from "../../../../agent/network/table/change-tracker.ts";
import { NetworkTableCopy } from "../../../../agent/network/table/table.ts";
import {
  EndpointEntry,
  NetworkEntry,
  type NetworkTableChange,
  NodeEntry,
  ServiceEntry,
} from "../../../../proto/gen/networks.ts";
import { containerIdOf } from "../../../../proto/base/container-id.ts";
import { PortConfig } from "../../../../proto/gen/specs.ts";

const NODE = "n1";
const NETWORKS = [
  { id: "app", driver: "overlay", subnets: ["10.60.0.0/24", "fd00:60::/64"] },
  { id: "near", driver: "bridge", subnets: ["10.61.0.0/24"] },
  { id: "ingress", driver: "overlay", subnets: ["10.255.0.0/16"], ingress: true },
];
const NAMES = ["web", "WEB", "db", "web.1"];
const SLOTS = [1, 2, 3];
type Item = NonNullable<NetworkTableChange["item"]>;

/** Arbitrary items of each kind. Undefined removes the item. */
const networkIds = fc.subarray(NETWORKS.map(({ id }) => id));
const number = fc.integer({ min: 1, max: 4 });
const item: fc.Arbitrary<Item> = fc.oneof(
  fc.constantFrom(...NETWORKS).map((network): Item => ({
    $case: "network",
    value: networkEntry(network),
  })),
  fc.tuple(fc.constantFrom(NODE, "n2", "n3"), number).map(([id, at]): Item => ({
    $case: "node",
    value: nodeEntry(id, at),
  })),
  fc.tuple(fc.constantFrom(...NAMES), number, networkIds, fc.boolean()).map(([name, id, on, published]): Item => ({
    $case: "service",
    value: {
      ...ServiceEntry.create(),
      id: `s${id}`,
      name,
      virtualAddresses: on.map((networkId) => ({ networkId, address: addressOn(networkId, id) })),
      aliases: on.map((networkId) => ({ networkId, name: `also${id % 2}` })),
      ports: published ? [{ ...PortConfig.create(), targetPort: 80, publishedPort: 8_000 + id }] : [],
    },
  })),
  fc
    .tuple(number, number, fc.constantFrom(...SLOTS), fc.constantFrom(NODE, "n2", "n3"), networkIds, fc.boolean())
    .map(([id, of, slot, nodeId, on, serving]): Item => ({
      $case: "endpoint",
      value: {
        ...EndpointEntry.create(),
        taskId: `t${id}`,
        serviceId: `s${of}`,
        nodeId,
        serving,
        starting: !serving && slot > 1,
        hostname: ["", "db", "Member", "also1"][(id + slot) % 4] ?? "",
        name: `web.${slot}.t${id}`,
        // Two tasks may briefly share an address.
        addresses: on.map((networkId) => ({ networkId, address: addressOn(networkId, 10 + (id % 2)) })),
      },
    })),
);
/** The initial state of every run. */
const BEGINNING: readonly NetworkTableChange[] = [
  ...NETWORKS.map((each): Item => ({ $case: "network", value: networkEntry(each) })),
  ...["n1", "n2", "n3"].map((id): Item => ({ $case: "node", value: nodeEntry(id, 1) })),
].map((each) => ({ action: 0, item: each }));
const change = fc
  .tuple(fc.integer({ min: 0, max: 4 }), item)
  .map(([goes, each]): NetworkTableChange => ({ action: goes === 0 ? 1 : 0, item: each }));

function networkEntry(network: (typeof NETWORKS)[number]): NetworkEntry {
  return { ...NetworkEntry.create(), name: network.id, vni: 5_000, ...network };
}

function nodeEntry(id: string, at: number): NodeEntry {
  const ingressAddresses = [`10.255.0.${id.slice(1)}/16`];
  return { ...NodeEntry.create(), id, dataPathAddr: `192.0.2.${at}`, ingressAddresses };
}

function addressOn(networkId: string, at: number): string {
  return NETWORKS.find(({ id }) => id === networkId)?.subnets[0]?.replace("0/", `${at}/`) ?? "";
}

function compare(run: {
  readonly table: NetworkTableCopy;
  readonly followed: {
    readonly directory: AddressDirectory;
    readonly names: NameIndex;
    readonly overlays: OverlayPlanner;
  };
  readonly kernel: ReadonlyMap<string, ReadonlySet<string>>;
}): void {
  const { followed, kernel, table } = run;
  const fresh = { directory: new AddressDirectory(NODE), overlays: new OverlayPlanner(NODE) };
  fresh.directory.follow(table, NO_CHANGES);
  fresh.overlays.follow(table, NO_CHANGES);
  const whole = namesOf(table, NODE);
  for (const network of table.networks.values()) {
    const { id, name } = network;
    const { entries } = fresh.overlays.plan(network);
    assert.deepEqual(new Set(followed.overlays.plan(network).entries.keys()), new Set(entries.keys()));
    assert.deepEqual(kernel.get(id), new Set(entries.keys()));
    for (let at = 1; at < 15; at += 1) {
      const address = addressOn(id, at).replace(/\/.*/, "");
      const [is, wanted] = [followed, fresh].map(({ directory }) => directory.meaningOf(id, address));
      // Only a component that saw the changes knows which tasks are gone.
      if (is?.kind !== "gone") assert.deepEqual(is, wanted, address);
      const reverse = whole.get(id)?.reverse.get(address);
      assert.equal(followed.names.reverse(address, [network]) === undefined, reverse === undefined);
    }
    for (const asked of [
      ...NAMES,
      "tasks.web",
      "also1",
      "tasks.also1",
      "member",
      containerIdOf("t1").slice(0, 12),
      "web.2",
      `web.${name}`,
      "web.1.t1",
    ]) {
      const found = findName(asked, [{ name, names: whole.get(id) }]);
      const own = followed.names.find(asked, [network]);
      assert.deepEqual(own && new Set(own.addresses), found && new Set(found.addresses), asked);
    }
  }
}

test("applying each change gives the same state as seeing only the last table", async () => {
  await fc.assert(
    fc.property(fc.array(fc.array(change, { maxLength: 4 }), { maxLength: 30 }), (messages) => {
      const table = new NetworkTableCopy();
      const followed = {
        directory: new AddressDirectory(NODE),
        names: new NameIndex(NODE),
        overlays: new OverlayPlanner(NODE),
      };
      const kernel = new Map<string, Set<string>>(NETWORKS.map(({ id }) => [id, new Set()]));
      const concern = new MeshChangeFilter();
      let mesh: unknown;
      [BEGINNING, ...messages].forEach((changes, index) => {
        const message = {
          complete: index === 0,
          appliesTo: index,
          resultsIn: index + 1,
          changes: [...changes],
          more: false,
        };
        const changed = table.take(message) ?? assert.fail();
        followed.directory.follow(table, changed);
        followed.names.follow(table, changed);
        followed.overlays.follow(table, changed);
        for (const [id, texts] of kernel) {
          const { entries } = followed.overlays.plan({ ...NetworkEntry.create(), id });
          const touched = followed.overlays.takeChanged(id) ?? new Set([...texts, ...entries.keys()]);
          for (const text of touched)
            if (entries.has(text)) texts.add(text);
            else texts.delete(text);
        }
        if (concern.has(table, changed)) mesh = planMesh(table, NODE);
        assert.deepEqual(mesh, planMesh(table, NODE));
        compare({ table, followed, kernel });
      });
    }),
    { numRuns: 300 },
  );
});

test("the next session's full table makes up for changes lost when a session ended", () => {
  const table = new NetworkTableCopy();
  const directory = new AddressDirectory(NODE);
  const overlays = new OverlayPlanner(NODE);
  const task: Item = {
    $case: "endpoint",
    value: {
      ...EndpointEntry.create(),
      taskId: "t1",
      nodeId: "n2",
      addresses: [{ networkId: "app", address: "10.60.0.9/24" }],
    },
  };
  const take = (changes: readonly NetworkTableChange[], appliesTo = 0): ReturnType<NetworkTableCopy["take"]> =>
    table.take({
      complete: appliesTo === 0,
      appliesTo,
      resultsIn: appliesTo + 1,
      changes: [...changes],
      more: false,
    });
  const follow = (changed: ReturnType<NetworkTableCopy["take"]> = assert.fail()): void => {
    directory.follow(table, changed);
    overlays.follow(table, changed);
  };
  follow(take([...BEGINNING, { action: 0, item: task }]));
  assert.equal(directory.meaningOf("app", "10.60.0.9")?.kind, "task");
  // This change is never delivered.
  take([{ action: 1, item: task }], 1);
  follow(take(BEGINNING));
  assert.equal(directory.meaningOf("app", "10.60.0.9")?.kind, "gone");
  assert.equal(overlays.plan({ ...NetworkEntry.create(), id: "app" }).entries.size, 0);
});
