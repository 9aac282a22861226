// No text in a table can change the structure of HAProxy's configuration, maps or commands.

import assert from "node:assert/strict";
import { test } from "node:test";
import { layoutOf, renderConfig } from "../../../../agent/router/config/config-file.ts";
import { allowKeys, emptyMaps } from "../../../../agent/router/config/maps.ts";
import { type Plan, planRouting } from "../../../../agent/router/config/plan.ts";
import { settingsOf } from "../../../../agent/router/config/settings.ts";
import { UnsafeEntry } from "../../../../agent/router/config/tokens.ts";
import { BackendAssignment } from "../../../../agent/router/runtime/backends.ts";
import { takeChanges } from "../../../../agent/router/runtime/changes.ts";
import { covers, networkOf, toBytes } from "../../../../proto/base/ip.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { RouterConfig } from "../../../../proto/gen/route-specs.ts";
import {
  type TableContent,
  certificateEntry,
  endpoint,
  route,
  routingTable,
} from "../../../support/fixtures/routing-table.ts";

const HOST = { addresses: ["127.0.0.1"], confinement: [] };
const SPECIAL = [...Array.from("\n\r\0\t ;,:#\\'\"$%{}()<@!*"), "\u2028", "é", " <<\n"];
const SERVER = String.raw`[\w-]+\.[\w-]+\.[0-9a-f]{16}`;
const DEFINITION = String.raw`[\d.]+:\d+ pool-max-conn -1 pool-purge-delay 2s pool-purge-delay 150ms pool-conn-name var\(txn\.pool\) weight [01]`;
const NAME = String.raw`(?:\*\.)?[a-z0-9.-]+`;
const COMMANDS = [
  String.raw`add server b\d+/${SERVER} ${DEFINITION}`,
  String.raw`enable server b\d+/${SERVER}`,
  String.raw`add map allow\.map [0-9a-f]{24}:(?:8|32):[0-9A-F]* 1`,
  String.raw`add map guards\.map \^[^\s;\\]+ 1`,
  String.raw`add map servers\.map b\d+:[0-9a-f]+ ${SERVER}`,
  String.raw`add map servers\.map b\d+:ticket:[0-9a-f]{16} \d+`,
  String.raw`add map servers\.map b\d+:domain ${NAME}`,
  String.raw`add map challenges\.map ${NAME}:[\w-]+ [\w.-]+`,
  String.raw`add map routes\.map ${NAME}:[\w./~-]+ b\d+,[0-9a-f]{24},[A-Z-]+,[0-9a-f-]+,[0-9a-f-]+,\d+,\d+,[0-9a-f-]+,[\w./~-]+`,
];

function planOf(content: TableContent): Plan {
  const assignment = new BackendAssignment(undefined, []);
  return planRouting({ table: routingTable(content), draining: false, backendFor: (id) => assignment.backendFor(id) });
}

test("special characters in any field add no line, word or command, and spare other routes", () => {
  const random = seededRandom(1);
  const settings = settingsOf(undefined, HOST);
  const layout = layoutOf(settings, 4);
  const empty = renderConfig(settings, layout, planOf({}));
  const command = new RegExp(`^(?:${COMMANDS.join("|")})$`);
  const serverLine = new RegExp(`^  server ${SERVER} ${DEFINITION}\n`, "gm");
  let rejected = 0;
  for (let round = 0; round < 1_000; round++) {
    const spoil = (text: string): string => {
      if (random.int(0, 10) > 0) return text;
      const at = [0, text.length, random.int(0, text.length)][random.int(0, 3)];
      return `${text.slice(0, at)}${SPECIAL[random.int(0, SPECIAL.length)] ?? ""}${text.slice(at)}`;
    };
    const id = spoil("bad");
    const config = { hosts: [spoil("*.a.test")], path: spoil("/a/b"), allow: [spoil("10.0.0.0/9")], sticky: true };
    const canaryShare = [0.05, Number.NaN, Infinity, -1][random.int(0, 4)] ?? 0;
    const plan = planOf({
      routes: [
        route(id, config, { serviceName: spoil("name"), canaryShare, canaryDomain: spoil("a.test") }),
        route("good"),
      ],
      endpoints: [
        {
          ...endpoint(id, { id: spoil("one"), port: 80 }),
          addresses: [{ networkId: "ingress", address: spoil("10.0.0.1/8") }],
        },
        endpoint(id, { id: "two", port: [80, 80, 0.5, 1e21][random.int(0, 4)] ?? 0 }, { canary: true }),
        endpoint("good", { id: "three", port: 80 }),
      ],
      certificates: [
        certificateEntry(spoil("a.test"), { challengeToken: spoil("t"), challengeResponse: spoil("t.p") }),
      ],
    });
    for (const line of takeChanges({ maps: emptyMaps(), servers: new Map() }, plan)) assert.match(line, command);
    assert.equal(renderConfig(settings, layout, plan).replace(serverLine, ""), empty);
    assert.ok(plan.maps.routes.has("good.test:/"));
    if (plan.problems.length > 0) rejected++;
  }
  assert.ok(rejected > 100 && rejected < 900, `${rejected} tables had problems`);
});

test("invalid settings are rejected", () => {
  const changes = [{ httpPort: 65_536 }, ...SPECIAL.map((text) => ({ trustedProxies: [`10.0.0.0/8${text}`] }))];
  for (const change of changes)
    assert.throws(() => settingsOf({ ...RouterConfig.create(), ...change }, HOST), UnsafeEntry);
});

test("an allow-list's keys match exactly the addresses in its range", () => {
  const random = seededRandom(2);
  for (const bits of [32, 128] as const)
    for (let prefix = 0; prefix <= bits; prefix++) {
      const address = BigInt(`0x${Buffer.from(random.bytes(bits / 8)).toString("hex")}`);
      const range = networkOf({ bits, address, prefix });
      const keys = allowKeys("list", range);
      for (let bit = 0; bit < bits; bit++) {
        const other = { bits, address: address ^ (1n << BigInt(bit)), prefix: bits };
        const looked = `list:${bits / 4}:${toBytes(other).toString("hex").toUpperCase()}`;
        assert.equal(
          keys.some((key) => looked.startsWith(key)),
          covers(range, other),
        );
      }
    }
});

test("a change adds before it takes away, and a second pass has nothing to do", () => {
  const state = { maps: emptyMaps(), servers: new Map() };
  const table = (id: string, allow: string): Plan =>
    planOf({ routes: [route("a", { allow: [allow] })], endpoints: [endpoint("a", { id, port: 80 })] });
  takeChanges(state, table("old", "10.0.0.0/8"));
  const next = table("new", "11.0.0.0/8");
  assert.deepEqual(
    takeChanges(state, next).map((line) => /^\w+ (?:server|map \w+)/.exec(line)?.[0]),
    ["add server", "enable server", "add map allow", "set map routes", "del map allow", "disable server"],
  );
  assert.deepEqual(takeChanges(state, next), []);
});

test("a host's routes are added before its wildcard's, and removed after them", () => {
  const state = { maps: emptyMaps(), servers: new Map() };
  const keys = (content: TableContent): unknown =>
    takeChanges(state, planOf(content)).map((line) => line.split(" ")[3]);
  const routes = [route("wild", { hosts: ["*.a.test"], path: "/long" }), route("exact", { hosts: ["x.a.test"] })];
  assert.deepEqual(keys({ routes }), ["x.a.test:/", "*.a.test:/long/"]);
  assert.deepEqual(keys({}), ["*.a.test:/long/", "x.a.test:/"]);
});

test("a route that finds no backend keeps its path from a shorter route, and gets a backend later", () => {
  const routes = [route("open", { hosts: ["a.test"] }), route("admin", { hosts: ["a.test"], path: "/admin" })];
  const table = routingTable({ routes });
  const single = new BackendAssignment(undefined, []);
  const { maps } = planRouting({ table, draining: false, backendFor: (id) => single.backendFor(id, 1) });
  assert.match(maps.routes.get("a.test:/admin/") ?? "", /^held,/);
  const later = new BackendAssignment({ maps, servers: new Map() }, []);
  const next = planRouting({ table, draining: false, backendFor: (id) => later.backendFor(id) });
  assert.match(next.maps.routes.get("a.test:/admin/") ?? "", /^b1,/);
});
