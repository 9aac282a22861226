// Runs the migrations of the node's files on the state directory of every release: twice, interrupted, and again after
// a rollback.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ReservationFile } from "../../../agent/network/bridge/reservations.ts";
import { TableFile } from "../../../agent/network/table/table-file.ts";
import { readVolume, writeRecord } from "../../../agent/volume/record.ts";
import { checkAdvertisedAddress } from "../../../deploy/daemon/addresses/address-change.ts";
import { readAddresses } from "../../../deploy/daemon/addresses/config.ts";
import { readStateLevel, releaseStateLevel } from "../../../deploy/daemon/host/state-level.ts";
import { NODE_MIGRATIONS } from "../../../deploy/daemon/migrations/list.ts";
import { migrateNodeFiles } from "../../../deploy/daemon/migrations/run.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { LEVEL } from "../../../proto/model/levels.ts";
import { stateOf } from "../../releases/fixture.ts";
import { RELEASES } from "../../releases/releases.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const ETH0 = { interfaceName: "eth0", address: "10.77.0.99", cidr: "10.77.0.99/24" };
const HOST = { networks: [ETH0] };
const commitOf = (level: number): string => RELEASES.find((each) => each.level === level)?.commit ?? assert.fail();

function filesOf(dir: string): ReadonlyMap<string, { readonly bytes: string; readonly inode: number }> {
  const entries = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = entries.map(({ name, parentPath }) => join(parentPath, name));
  return new Map(
    paths.map((path) => [path.slice(dir.length), { bytes: readFileSync(path, "latin1"), inode: statSync(path).ino }]),
  );
}

function contentsOf(dir: string): ReadonlyMap<string, string> {
  return new Map([...filesOf(dir)].map(([path, { bytes }]) => [path, bytes]));
}

/** Adds what 0.4.0 writes for an encrypted network and for a port on one address. */
function addGuards(state: string): void {
  const [table, reservations] = [`${state}/network/table`, `${state}/network/reservations.json`];
  const [guard, bytes] = [Buffer.from([0x22, 0x01, 0x7f]), readFileSync(table)];
  writeFileSync(table, Buffer.concat([guard, bytes, guard]));
  const bound = '"boundPorts":[{"publishedPort":99,"hostIp":"127.0.0.1"}],"ports":';
  writeFileSync(reservations, readFileSync(reservations, "utf8").replace('"ports":', bound));
}

async function networkOf(state: string): Promise<{ readonly table: unknown; readonly ports: readonly string[] }> {
  const dir = `${state}/network`;
  const { reserved } = await new ReservationFile({ dir, logger }).read();
  return {
    table: await new TableFile({ dir, runDir: dir, clock: new ManualClock(), logger }).read(),
    ports: [...reserved.values()].flatMap(({ ports }) => ports.map((each) => `${each.hostIp}:${each.publishedPort}`)),
  };
}

for (const { commit: release, level } of RELEASES) {
  test(`the files of ${release} are migrated without a loss, and a second run writes nothing`, async (t) => {
    const state = await stateOf(t, release);
    const [before, network] = [filesOf(state), await networkOf(state)];
    addGuards(state);
    await migrateNodeFiles(state, HOST);
    const [after, { ports, table }] = [filesOf(state), await networkOf(state)];
    assert.ok(table !== undefined);
    assert.deepEqual(table, network.table);
    assert.deepEqual(ports.toSorted(), [...(level >= 4 ? ["127.0.0.1:8090"] : []), "127.0.0.1:99", "undefined:8081"]);
    const changed = [...before].filter(([path, { bytes }]) => after.get(path)?.bytes !== bytes).map(([path]) => path);
    const expected = { 1: ["/node/addresses.json"], 2: ["/level.json"], 3: ["/level.json"] }[level] ?? [];
    assert.deepEqual(
      changed.filter((path) => level < 4 || path !== "/level.json").sort(),
      ["/network/reservations.json", ...expected].sort(),
    );
    assert.equal(await readStateLevel(state), level === 1 ? LEVEL : LEVEL - 1);
    await migrateNodeFiles(state, HOST);
    assert.deepEqual(filesOf(state), after);
  });

  test(`the migrations of ${release} can stop before any step`, async (t) => {
    const whole = await stateOf(t, release);
    addGuards(whole);
    await migrateNodeFiles(whole, HOST);
    const full = Object.assign(new Error("ENOSPC"), { code: "ENOSPC" });
    const failing = { name: "test files", level: LEVEL, run: () => Promise.reject(full) };
    for (let at = 0; at <= NODE_MIGRATIONS.length; at += 1) {
      const state = await stateOf(t, release);
      addGuards(state);
      await assert.rejects(migrateNodeFiles(state, { ...HOST, list: NODE_MIGRATIONS.toSpliced(at, 0, failing) }), {
        code: "FailedPrecondition",
        message: /^failed to migrate the test files in .*free some space/,
      });
      await migrateNodeFiles(state, HOST);
      assert.deepEqual(contentsOf(state), contentsOf(whole));
    }
  });
}

test("migrations run again after a rollback, and no more once the upgrade is finished", async (t) => {
  const state = await stateOf(t, commitOf(LEVEL - 1));
  for (const isFinished of [false, true]) {
    writeFileSync(`${state}/held-level`, `${LEVEL - 1}\n`);
    addGuards(state);
    await migrateNodeFiles(state, HOST);
    assert.ok((await networkOf(state)).table !== undefined);
    assert.equal(await readStateLevel(state), LEVEL - 1);
    await releaseStateLevel(state, { isFinished });
  }
  assert.equal(await readStateLevel(state), LEVEL);
  await migrateNodeFiles(state, { list: [{ name: "test", level: LEVEL, run: () => assert.fail("it ran again") }] });
});

test("damaged files are left to their readers", async (t) => {
  const state = await stateOf(t, commitOf(2));
  const container = `engine/${readdirSync(`${state}/engine`)[0]}/container.pb`;
  const damaged = [container, "engine/stray", "network/table", "network/reservations.json", "node/addresses.json"];
  for (const path of damaged) writeFileSync(join(state, path), "\u0007{");
  await migrateNodeFiles(state, HOST);
  for (const path of damaged) assert.equal(readFileSync(join(state, path), "utf8"), "\u0007{");
});

test("an address of 0.1.0 follows its interface only if it can have been no other's", async (t) => {
  const elsewhere = { ...ETH0, address: "192.0.2.7", cidr: "192.0.2.7/24" };
  for (const [networks, expected] of [
    [[ETH0], "10.77.0.99:2377"],
    [[elsewhere], "foreign"],
    [[ETH0, { ...ETH0, interfaceName: "eth1" }], "foreign"],
  ] as const) {
    const state = await stateOf(t, commitOf(1));
    await migrateNodeFiles(state, { networks });
    const known = (await readAddresses(`${state}/node`)) ?? assert.fail();
    const check = checkAdvertisedAddress(known, { flag: "", addresses: networks });
    assert.equal(check.kind === "moved" ? check.addresses.advertiseAddr : check.kind, expected);
  }
});

test("a volume that 0.4.0 guarded is read, and then written with its name", async (t) => {
  const dir = `${await stateOf(t, commitOf(4))}/volumes/late`;
  const rest = { labels: {}, options: { size: "1g" }, createdAtMs: 1, containerId: "" };
  mkdirSync(dir);
  writeFileSync(`${dir}/volume.json`, JSON.stringify({ guardedName: "late", ...rest }));
  const record = await readVolume(dir);
  assert.ok(record !== "damaged");
  await writeRecord(dir, record);
  assert.deepEqual(JSON.parse(readFileSync(`${dir}/volume.json`, "utf8")), { name: "late", ...rest });
});
