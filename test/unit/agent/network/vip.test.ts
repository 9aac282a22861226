// Tests virtual addresses on a node: backends, removed tasks, and that incremental updates match a full rebuild.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { AddressDirectory, type AddressTarget } from "../../../../agent/network/direct/address-directory.ts";
import type { NetworkTable } from "../../../../agent/network/component.ts";
import { NO_CHANGES } from "../../../../agent/network/table/change-tracker.ts";
import { deadConnections, staleFlows } from "../../../../agent/network/vip/flows.ts";
import {
  type VipTargets,
  chainOf,
  vipChangeMessages,
  vipKeys,
  vipMessages,
  vipTexts,
} from "../../../../agent/network/vip/rules.ts";
import type { NetlinkMessage } from "../../../../native/network/netlink-bytes.ts";
import { EndpointEntry, NetworkEntry, ServiceEntry } from "../../../../proto/gen/networks.ts";

const APP: NetworkEntry = {
  ...NetworkEntry.create(),
  id: "app",
  name: "app",
  driver: "overlay",
  subnets: ["10.60.0.0/24", "fd00:60::/64"],
};
const FRAME = { subnets: APP.subnets, queue: "queue" } as const;
const NUMBERS = [1, 2, 3, 4, 5, 6];

interface Row {
  readonly number: number;
  readonly of: string;
  readonly serving: boolean;
}

function task({ number, of, serving }: Row): EndpointEntry {
  const addresses = [
    { networkId: "app", address: `10.60.0.${10 + number}/24` },
    { networkId: "app", address: `fd00:0060::1${number}/64` },
    { networkId: "ingress", address: `10.255.1.${number}/16` },
  ];
  return { ...EndpointEntry.create(), taskId: `t${number}`, serviceId: of, nodeId: "n1", addresses, serving };
}

function service(id: string, number: number): ServiceEntry {
  const virtualAddresses = [
    { networkId: "app", address: `10.60.0.${number}/24` },
    { networkId: "app", address: `fd00:0060::${number}/64` },
  ];
  return { ...ServiceEntry.create(), id, name: id, virtualAddresses };
}

function tableOf(
  rows: readonly Row[],
  services: readonly ServiceEntry[] = [service("web", 2), service("db", 3)],
): NetworkTable {
  return {
    networks: new Map([[APP.id, APP]]),
    nodes: new Map(),
    services: new Map(services.map((each) => [each.id, each])),
    endpoints: new Map(rows.map(task).map((each) => [each.taskId, each])),
  };
}

/** Models the sets, chains and rules in nf_tables. A message that the kernel would reject fails the test. */
class Kernel {
  readonly sets: Map<string, Set<string>> = new Map();
  readonly #rules: Map<string, number> = new Map();

  take(messages: readonly NetlinkMessage[]): void {
    for (const { type, attributes } of messages) {
      const at = (number: number): unknown => attributes.find(([each]) => each === number)?.[1];
      const [second, third] = [String(at(2)), String(at(3))];
      const kind = type & 0xff;
      if (kind === 3) this.#rules.set(third, 0);
      else if (kind === 5) assert.ok(this.#rules.get(third) === 0 && this.#rules.delete(third), `chain ${third} goes`);
      else if (kind === 6) this.#rules.set(second, (this.#rules.get(second) ?? assert.fail(second)) + 1);
      else if (kind === 8) this.#rules.set(second, this.#rules.has(second) ? 0 : assert.fail(second));
      else if (kind === 12 && !second.startsWith("__map")) for (const key of keysOf(at(3))) this.#set(second).add(key);
      else if (kind === 14) for (const key of keysOf(at(3))) assert.ok(this.#set(second).delete(key), `${key} goes`);
    }
  }

  get ruleCounts(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#rules].sort());
  }

  #set(name: string): Set<string> {
    const set = this.sets.get(name) ?? new Set<string>();
    this.sets.set(name, set);
    return set;
  }
}

type Nested = readonly (readonly [number, unknown])[];

function keysOf(list: unknown): readonly string[] {
  return (list as Nested).map(([, element]) => {
    const key = (element as Nested).find(([number]) => number === 1)?.[1] as Nested;
    const [, bytes] = key[0] ?? [];
    return (bytes as Buffer).toString("hex");
  });
}

/** Returns each address's target after applying the tables in order. */
function meanings(...tables: readonly NetworkTable[]): ReadonlyMap<string, AddressTarget> {
  const directory = new AddressDirectory("n1");
  for (const table of tables) directory.follow(table, NO_CHANGES);
  const addresses = NUMBERS.flatMap((number) => [
    ...[`10.60.0.${number}`, `fd00:60::${number}`],
    ...[`10.60.0.1${number}`, `fd00:60::1${number}`],
  ]);
  return new Map(
    addresses.flatMap((address) => {
      const meaning = directory.meaningOf("app", address);
      return meaning === undefined ? [] : [[address, meaning] as const];
    }),
  );
}

test("each virtual address routes to its service's serving tasks, in the same family and network only", () => {
  const rows = [
    { number: 1, of: "web", serving: true },
    { number: 2, of: "web", serving: false },
    { number: 3, of: "web", serving: true },
  ];
  const known = meanings(tableOf(rows));
  assert.deepEqual(
    Object.fromEntries(
      [...known].flatMap(([address, each]) => (each.kind === "service" ? [[address, each.backends]] : [])),
    ),
    {
      "10.60.0.2": ["10.60.0.11", "10.60.0.13"],
      "fd00:60::2": ["fd00:60::11", "fd00:60::13"],
      "10.60.0.3": [],
      "fd00:60::3": [],
    },
  );
  assert.equal(known.get("10.60.0.12")?.kind, "task");
  assert.equal(known.get("10.60.0.14"), undefined);
});

test("a removed task counts as gone until its address is reassigned", () => {
  const all = NUMBERS.map((number) => ({ number, of: "web", serving: true }));
  const gone = (...tables: readonly NetworkTable[]): readonly string[] =>
    [...meanings(...tables)].flatMap(([address, { kind }]) => (kind === "gone" ? [address] : []));
  const [whole, less] = [tableOf(all), tableOf(all.slice(1))];
  assert.deepEqual(gone(whole), []);
  assert.deepEqual(gone(whole, less), ["10.60.0.11", "fd00:60::11"]);
  assert.deepEqual(gone(whole, less, whole), []);
});

test("UDP clients are rebalanced when their backend stops serving, and others are left alone", () => {
  const known = meanings(tableOf([{ number: 1, of: "web", serving: true }]));
  const flow = (to: {
    readonly virtual: string;
    readonly task: string;
    readonly protocol?: number;
  }): Parameters<typeof staleFlows>[0][number] => {
    const { virtual, task: source, protocol = 17 } = to;
    const ports = { sourcePort: 4_000, destinationPort: 53, protocol };
    return {
      original: { ...ports, source: "10.60.0.11", destination: virtual },
      reply: { ...ports, source, destination: "10.60.0.11" },
      isTranslated: true,
    };
  };
  const stale = flow({ virtual: "10.60.0.2", task: "10.60.0.12" });
  const flows = [
    stale,
    flow({ virtual: "10.60.0.2", task: "10.60.0.11" }),
    flow({ virtual: "10.60.0.2", task: "10.60.0.12", protocol: 6 }),
    flow({ virtual: "192.0.2.1", task: "10.60.0.12" }),
  ];
  assert.deepEqual(staleFlows(flows, known), [stale]);
});

test("TCP connections to a task that is gone are reset, however they were routed", () => {
  const ports = { sourcePort: 4_000, destinationPort: 80 };
  const connection = (to: {
    readonly task: string;
    readonly protocol: number;
  }): Parameters<typeof deadConnections>[0][number] => ({
    original: { ...ports, protocol: to.protocol, source: "10.60.0.11", destination: "10.60.0.2" },
    reply: { ...ports, protocol: to.protocol, source: to.task, destination: "10.60.0.11" },
    isTranslated: true,
  });
  const dead = connection({ task: "10.60.0.12", protocol: 6 });
  const known = [
    dead,
    connection({ task: "10.60.0.13", protocol: 6 }),
    connection({ task: "10.60.0.12", protocol: 17 }),
  ];
  assert.deepEqual(deadConnections(known, new Set(["10.60.0.12"])), [dead]);
});

test("incremental updates match a full rebuild, and leave unchanged entries alone", async () => {
  const row = fc.record({
    number: fc.constantFrom(...NUMBERS),
    of: fc.constantFrom("web", "db"),
    serving: fc.boolean(),
  });
  const rows = fc.uniqueArray(row, { selector: ({ number }) => number });
  const services = fc.subarray([service("web", 2), service("db", 3), service("idle", 4)]);
  const table = fc.tuple(rows, services).map(([some, named]) => tableOf(some, named));
  await fc.assert(
    fc.property(table, table, fc.nat(), (a, b, turn) => {
      const [from, to] = [leadsOf(meanings(a)), leadsOf(meanings(a, b))];
      const changes = [...new Set([...from.keys(), ...to.keys()])].flatMap((address) => {
        const [before, after] = [from.get(address), to.get(address)];
        return JSON.stringify(before) === JSON.stringify(after) ? [] : [{ address, before, after }];
      });
      const changed = new Kernel();
      changed.take(vipMessages(FRAME, { leads: from, turn }));
      changed.take(vipChangeMessages(changes, turn));
      const fresh = new Kernel();
      fresh.take(vipMessages(FRAME, { leads: to, turn }));
      assert.deepEqual(changed.ruleCounts, fresh.ruleCounts);
      for (const [{ set }, keys] of vipKeys(to)) {
        assert.deepEqual(changed.sets.get(set) ?? new Set(), keys, set);
        assert.deepEqual(fresh.sets.get(set) ?? new Set(), keys, set);
      }
      const texts = vipTexts(FRAME, to).map((text) => text.split(":")[0] ?? "");
      for (const [chain, count] of Object.entries(changed.ruleCounts))
        assert.equal(texts.filter((each) => each === chain).length, count, chain);
      for (const [address, { kind }] of to) assert.equal(chainOf(address) in changed.ruleCounts, kind === "service");
    }),
  );
});

function leadsOf(known: ReadonlyMap<string, AddressTarget>): VipTargets {
  return new Map([...known].flatMap(([address, each]) => (each.kind === "task" ? [] : [[address, each]])));
}
